package setup

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"text/template"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

//go:embed meridian.yaml.tmpl
var configTemplate string

// draft creates files, and can remove them again. After an error it does nothing more.
type draft struct {
	made []string
	err  error
}

func (d *draft) mkdir(name string, mode fs.FileMode) {
	if d.err != nil || exists(name) {
		return
	}
	if d.mkdir(filepath.Dir(name), 0o755); d.err == nil {
		d.err = os.Mkdir(name, mode)
	}
	if d.err == nil {
		d.made, d.err = append(d.made, name), os.Chmod(name, mode) // whatever the umask is
	}
}

// write never replaces a file, but accepts one that has this content.
func (d *draft) write(name string, content []byte, mode fs.FileMode) {
	d.mkdir(filepath.Dir(name), 0o755)
	if have, err := os.ReadFile(name); d.err != nil || err == nil && bytes.Equal(have, content) {
		return
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		err = cli.UsageError("%s is left from another installation: move it away", name)
	}
	if d.err = err; err == nil {
		_, err = f.Write(content)
		d.made, d.err = append(d.made, name), errors.Join(err, f.Chmod(mode), f.Sync(), f.Close())
	}
}

// undo removes what was made, and adds that to the error which caused it.
func (d *draft) undo(cause error) error {
	var left []error
	for _, name := range slices.Backward(d.made) {
		left = append(left, os.Remove(name))
	}
	if err := errors.Join(left...); err != nil {
		return errors.Join(cause, err)
	}
	return fmt.Errorf("%w\nnothing was installed, so you can run the command again", cause)
}

// writeNode adds the files of the node. The configuration comes last, so that no service starts without the others.
func (m *machine) writeNode(d *draft, c *pki.Credentials) error {
	var text bytes.Buffer
	if err := template.Must(template.New("").Parse(configTemplate)).Execute(&text, m); err != nil {
		return err
	}
	d.mkdir(m.DataDir, 0o700)
	for name, content := range map[string][]byte{"node.key": c.Key, "node.crt": c.Cert, "ca.crt": c.CAs, sharedconfig.FileName: c.SharedConfig} {
		if content != nil { // The first node certifies itself.
			d.write(filepath.Join(m.DataDir, name), content, 0o600)
		}
	}
	if !m.Edge {
		d.write(filepath.Join(m.Dir, "issuer.pem"), c.Issuer, 0o600)
	}
	d.write(filepath.Join(m.Dir, "shared.key"), []byte(c.SharedKey+"\n"), 0o600)
	d.write(m.configFile(), text.Bytes(), 0o600)
	return d.err
}
