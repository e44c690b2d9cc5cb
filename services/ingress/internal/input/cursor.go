package input

import "io"

// cursor reads big-endian fields. Past the end it returns zeros and sets short, so that a parser checks once.
type cursor struct {
	rest  []byte
	short bool
}

func (c *cursor) bytes(n int) []byte {
	if n < 0 || n > len(c.rest) {
		c.rest, c.short = nil, true
		return nil
	}
	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	return b
}

func (c *cursor) int64(size int) (n int64) {
	for _, b := range c.bytes(size) {
		n = n<<8 | int64(b)
	}
	return n
}

func (c *cursor) int(size int) int { return int(c.int64(size)) }

// readBytes reads at most a frame. The error is io.EOF only if nothing was left.
func readBytes(r io.Reader, n int64) ([]byte, error) {
	if n > maxFrameBytes {
		return nil, errFrameTooLarge
	}
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}
