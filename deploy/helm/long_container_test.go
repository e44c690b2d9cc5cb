//go:build long

package helm

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// container stands in for a container of the image. Its root folder belongs to root, and has only the program and the volumes.
type container struct {
	t     *testing.T
	host  *testhosts.Host
	root  string
	user  string // USER:GROUP
	group int    // a further group
	env   map[string]string
	binds []string // pairs of a path on this machine and one in the container
}

func newContainer(t *testing.T, host *testhosts.Host) *container {
	k := &container{
		t: t, host: host, root: t.TempDir(), user: "65532:65532", group: 65532,
		env:   map[string]string{"TMPDIR": "/var/lib/meridian"}, // as in the Dockerfile
		binds: []string{testneed.Meridian(t), "/meridian", "/dev", "/dev", "/proc", "/proc"},
	}
	require.NoError(t, os.Chmod(k.root, 0o755))
	k.write("/meridian", "", 0o644)
	k.mkdir("/dev")
	k.mkdir("/proc")
	return k
}

func (k *container) mkdir(path string) {
	require.NoError(k.t, os.MkdirAll(filepath.Join(k.root, path), 0o755))
	for ; path != "/"; path = filepath.Dir(path) { // whatever the umask is
		require.NoError(k.t, os.Chmod(filepath.Join(k.root, path), 0o755))
	}
}

// write replaces a file of the container in one step.
func (k *container) write(path, text string, mode fs.FileMode) {
	k.mkdir(filepath.Dir(path))
	draft := filepath.Join(k.root, "draft")
	require.NoError(k.t, os.WriteFile(draft, []byte(text), mode))
	require.NoError(k.t, os.Chmod(draft, mode))
	require.NoError(k.t, os.Chown(draft, 0, k.group))
	require.NoError(k.t, os.Rename(draft, filepath.Join(k.root, path)))
}

// command returns a command of the container, which runs as its user and without capabilities.
func (k *container) command(args ...string) *exec.Cmd {
	const enter = `while [ "$1" != -- ]; do mount --rbind "$1" "$0$2" || exit; shift 2; done; shift; exec "$@"`
	line := slices.Concat([]string{"--mount", "sh", "-c", enter, k.root}, k.binds, []string{"--", "env", "-i"})
	for name, value := range k.env {
		line = append(line, name+"="+value)
	}
	line = append(line, testneed.Program(k.t, "chroot", "/usr/sbin"), "--userspec="+k.user, fmt.Sprint("--groups=", k.group), k.root)
	return k.host.Command(k.t.Context(), "unshare", append(line, args...)...)
}

func (k *container) run(args ...string) string {
	k.t.Helper()
	out, err := k.command(args...).CombinedOutput()
	require.NoError(k.t, err, "%s: %s", strings.Join(args, " "), out)
	return string(out)
}

// expand replaces $(NAME) by the variables that are defined so far.
func (k *container) expand(text string) string {
	for name, value := range k.env {
		text = strings.ReplaceAll(text, "$("+name+")", value)
	}
	return text
}

// containerOf prepares a pod's container as the kubelet does, from the objects that the API server has. The host has the pod's network.
func (c *cluster) containerOf(p pod, host *testhosts.Host, hostIP string) *container {
	t, spec, security := c.t, p.Spec.Containers[0], p.Spec.SecurityContext
	k := newContainer(t, host)
	k.user, k.group = fmt.Sprintf("%d:%d", security.RunAsUser, security.RunAsGroup), security.FSGroup
	for _, s := range security.Sysctls {
		host.Sysctl(strings.ReplaceAll(strings.TrimPrefix(s.Name, "net."), ".", "/"), s.Value)
	}

	secretData := func(name string) map[string][]byte {
		return get[secret](c, at(p.Metadata.Namespace, "secrets/"+name)).Data
	}
	for _, from := range spec.EnvFrom {
		for name, value := range secretData(from.SecretRef.Name) {
			k.env[name] = string(value)
		}
	}
	for _, e := range spec.Env {
		value := k.expand(e.Value)
		if ref := e.ValueFrom.FieldRef; ref != nil {
			value = map[string]string{"metadata.name": p.Metadata.Name, "status.hostIP": hostIP}[ref.FieldPath]
		} else if ref := e.ValueFrom.SecretKeyRef; ref != nil {
			if value = string(secretData(ref.Name)[ref.Key]); value == "" && ref.Optional {
				continue
			}
		}
		require.NotEmpty(t, value, e.Name)
		k.env[e.Name] = value
	}

	for _, mount := range spec.VolumeMounts {
		switch v := p.Spec.Volumes[slices.IndexFunc(p.Spec.Volumes, func(v volume) bool { return v.Name == mount.Name })]; {
		case v.ConfigMap != nil:
			files, key := get[configMap](c, at(p.Metadata.Namespace, "configmaps/"+v.ConfigMap.Name)).Data, cmp.Or(mount.SubPath, k.expand(mount.SubPathExpr))
			require.Contains(t, files, key)
			k.write(mount.MountPath, files[key], 0o644)
		case v.Secret != nil:
			for name, text := range secretData(v.Secret.SecretName) {
				k.write(filepath.Join(mount.MountPath, name), string(text), fs.FileMode(v.Secret.DefaultMode))
			}
		default:
			disk := t.TempDir()
			if claim := v.PersistentVolumeClaim; claim != nil {
				disk = filepath.Join(c.dir, "disks", p.Metadata.Namespace, claim.ClaimName)
			}
			require.NoError(t, os.MkdirAll(disk, 0o700))
			require.NoError(t, os.Chown(disk, 0, k.group))
			require.NoError(t, os.Chmod(disk, 0o770|fs.ModeSetgid))
			k.mkdir(mount.MountPath)
			k.binds = append(k.binds, disk, mount.MountPath)
		}
	}
	return k
}
