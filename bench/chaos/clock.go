package chaos

import (
	"bytes"
	"context"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file sets the wall clock of one node. Time namespaces have no offset for CLOCK_REALTIME (time_namespaces(7)), and Go reads it through the
// vDSO (vdso(7)) and not through libc. So the process's own copy of the vDSO gets another clock_gettime, as with Chaos Mesh's TimeChaos.

const clockJump = time.Hour

// jumpClock sets the victim's clock ahead or back, by turns, and then right again.
func jumpClock(ctx context.Context, t *trial) error {
	pid := t.victim.program.PID()
	if err := shiftClock(pid, []time.Duration{clockJump, -clockJump}[t.number%2]); err != nil {
		return err
	}
	wait.For(ctx, t.Hold)
	return shiftClock(pid, 0)
}

// shiftedClock returns the machine code of a clock_gettime that adds seconds to CLOCK_REALTIME.
func shiftedClock(seconds int32) []byte {
	code := []byte{
		0xb8, 0xe4, 0, 0, 0, // mov eax, 228: clock_gettime
		0x0f, 0x05, // syscall
		0x85, 0xff, // test edi, edi: CLOCK_REALTIME is 0
		0x75, 0x07, // jnz over the addition
		0x48, 0x81, 0x06, // add qword [rsi], seconds
	}
	return append(binary.LittleEndian.AppendUint32(code, uint32(seconds)), 0xc3) // #nosec G115 -- two's complement; ret
}

var vdsoLine = regexp.MustCompile(`(?m)^([0-9a-f]+)-([0-9a-f]+) .*\[vdso\]$`)

// shiftClock makes the wall clock of a child process differ from the machine's.
func shiftClock(pid int, by time.Duration) (err error) {
	if runtime.GOARCH != "amd64" {
		return errors.New("the fault 'clock' needs an x86-64 CPU")
	}
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	bounds := vdsoLine.FindSubmatch(maps)
	if bounds == nil {
		return errors.Join(errors.New("the node has no vDSO"), err)
	}
	begin, _ := strconv.ParseInt(string(bounds[1]), 16, 64) // digits, by the pattern
	end, _ := strconv.ParseInt(string(bounds[2]), 16, 64)
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, memory.Close()) }()
	image := make([]byte, end-begin)
	if _, err := memory.ReadAt(image, begin); err != nil {
		return err
	}
	entry, err := clockEntry(image)
	if err != nil {
		return err
	}
	code := shiftedClock(int32(by / time.Second)) // #nosec G115 -- hours
	place := int64(len(image) - len(code))        // behind the image, in the rest of its last page
	if unused := image[place:]; len(bytes.Trim(unused, "\x00")) > 0 && !bytes.HasPrefix(unused, code[:7]) {
		return errors.New("the vDSO of this kernel has no room for another clock")
	}
	jump := binary.LittleEndian.AppendUint32([]byte{0xe9}, uint32(place-entry-5)) // #nosec G115 -- within a few pages
	if err := osprocess.Pause(pid, true); err != nil {
		return err
	}
	time.Sleep(5 * time.Millisecond) // until all threads have stopped
	_, errCode := memory.WriteAt(code, begin+place)
	_, errJump := memory.WriteAt(jump, begin+entry)
	return errors.Join(errCode, errJump, osprocess.Pause(pid, false))
}

// clockEntry returns the offset of clock_gettime in the image of a vDSO.
func clockEntry(image []byte) (int64, error) {
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return 0, fmt.Errorf("vDSO: %w", err)
	}
	symbols, err := file.DynamicSymbols()
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == "__vdso_clock_gettime" })
	if i < 0 || symbols[i].Value >= uint64(len(image)) {
		return 0, errors.Join(errors.New("the vDSO has no clock_gettime"), err)
	}
	return int64(symbols[i].Value), nil // #nosec G115 -- checked above
}
