package check

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
)

func read(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// checkConfig runs 'meridian check-config' on a container's configuration. Paths of the container are replaced by a folder that has
// the files.
func checkConfig(t *testing.T, config string, env map[string]string) {
	t.Helper()
	binary := os.Getenv("MERIDIAN_DEPLOY_CHECK")
	if binary == "" {
		t.Skip("'make chart-check' runs this test: it needs the program")
	}
	dir := t.TempDir()
	run := func(args ...string) {
		cmd := exec.Command(binary, args...)
		for k, v := range env {
			cmd.Env = append(cmd.Env, k+"="+v)
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("meridian %s: %v\n%s\n%s", strings.Join(args, " "), err, out, config)
		}
	}
	run("ca", "init", "--dir", filepath.Join(dir, "ca"))
	run("ca", "issuer", "--dir", filepath.Join(dir, "ca"), "--out", filepath.Join(dir, "issuer.pem"))
	keys := []byte("app: " + strings.Repeat("s", 32) + "\n")
	if err := os.WriteFile(filepath.Join(dir, "keys.yaml"), keys, 0o600); err != nil {
		t.Fatal(err)
	}
	config = strings.NewReplacer("/etc/meridian", dir, "/var/lib/meridian", dir).Replace(config)
	file := filepath.Join(dir, "meridian.yaml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	run("check-config", "--config", file)
}

func stages(t *testing.T) []instructions.Stage {
	t.Helper()
	tree, err := parser.Parse(bytes.NewReader(read(t, "../docker/Dockerfile")))
	if err != nil {
		t.Fatal(err)
	}
	stages, _, err := instructions.Parse(tree.AST, nil)
	if err != nil {
		t.Fatal(err)
	}
	return stages
}

// dockerfile is the last stage of the image.
func dockerfile(t *testing.T) instructions.Stage {
	t.Helper()
	all := stages(t)
	return all[len(all)-1]
}

func TestImageWithFFmpegDiffersOnlyInIt(t *testing.T) {
	with := stages(t)[0]
	if with.Name != "ffmpeg" || !strings.Contains(fmt.Sprint(with.Commands[0]), " ffmpeg ") {
		t.Fatalf("the stage %q begins with %v", with.Name, with.Commands[0])
	}
	if got, want := fmt.Sprint(with.Commands[1:]), fmt.Sprint(dockerfile(t).Commands); got != want {
		t.Errorf("the image with ffmpeg has\n%s\nand the other\n%s", got, want)
	}
}

func TestDockerfile(t *testing.T) {
	last := dockerfile(t)
	if last.BaseName != "scratch" {
		t.Errorf("the image is made from %s", last.BaseName)
	}
	user := ""
	for _, c := range last.Commands {
		switch c := c.(type) {
		case *instructions.UserCommand:
			user = c.User
		case *instructions.CopyCommand:
			for _, source := range c.SourcePaths {
				if _, err := os.Stat("../../" + source); err != nil && source != "bin/meridian" {
					t.Errorf("COPY: %v", err)
				}
			}
		}
	}
	if user == "" || strings.HasPrefix(user, "0") || strings.HasPrefix(user, "root") {
		t.Errorf("the image runs as %q", user)
	}
}

// The files that the Dockerfile copies suffice for the program, with the user and variables that it sets.
func TestImageRuns(t *testing.T) {
	binary := os.Getenv("MERIDIAN_DEPLOY_CHECK")
	if binary == "" || os.Geteuid() != 0 {
		t.Skip("'make chart-check' runs this test as root: it needs the program, and changes the root directory")
	}
	root := t.TempDir()
	user, env := "", []string{}
	for _, c := range dockerfile(t).Commands {
		switch c := c.(type) {
		case *instructions.UserCommand:
			user = c.User
		case *instructions.EnvCommand:
			for _, e := range c.Env {
				env = append(env, e.String())
			}
		case *instructions.CopyCommand:
			for _, source := range c.SourcePaths {
				source = filepath.Join("../..", source)
				if filepath.Base(source) == "meridian" {
					source = binary
				}
				to := filepath.Join(root, c.DestPath)
				if out, err := exec.Command("sh", "-c", `mkdir -p "$(dirname "$2")" && cp -r "$1" "$2" && chown -R "${3:-0:0}" "$2"`, "", source, to, c.Chown).CombinedOutput(); err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
			}
		}
	}
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	// Container engines provide /proc and /dev, too.
	const enter = `mkdir "$0/proc" "$0/dev" && mount -t proc proc "$0/proc" && mount --bind /dev "$0/dev" && user=$1 && shift && exec chroot --userspec="$user" "$0" "$@"`
	cmd := exec.Command("unshare", "--mount", "sh", "-c", enter, root, user, "/meridian", "dev", "--regions", "us-east", "--port", "27880")
	cmd.Env = append(env, "PATH="+os.Getenv("PATH"))
	var log bytes.Buffer
	cmd.Stderr = &log
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(out).ReadString('\n') // written when the node is ready, or empty when it ends
	_ = cmd.Process.Signal(syscall.SIGTERM)
	_ = cmd.Wait()
	if !strings.Contains(line, "127.0.0.1:27880") {
		t.Errorf("the node did not start: %q\n%s", line, log.String())
	}
}

func TestCompose(t *testing.T) { checkCompose(t, "compose.yaml") }

func TestComposeWithEncoders(t *testing.T) {
	for _, s := range checkCompose(t, "compose.yaml", "compose.encoders.yaml").Services {
		if s.Build.Target != stages(t)[0].Name || s.Build.Dockerfile != "deploy/docker/Dockerfile" {
			t.Errorf("%s is built from %+v", s.Name, s.Build)
		}
		// An encoder's URL has the port that the node listens on.
		for key, protocol := range map[string]string{"MERIDIAN_INGRESS_RTMP": "tcp", "MERIDIAN_INGRESS_SRT": "udp"} {
			_, port, _ := strings.Cut(*s.Environment[key], ":")
			if !slices.ContainsFunc(s.Ports, func(p types.ServicePortConfig) bool {
				return p.Protocol == protocol && p.Published == port && fmt.Sprint(p.Target) == port
			}) {
				t.Errorf("%s does not publish the port of %s", s.Name, key)
			}
		}
	}
}

// checkCompose merges Compose files, and checks the configuration of each node.
func checkCompose(t *testing.T, names ...string) *types.Project {
	var files []types.ConfigFile
	for _, name := range names {
		files = append(files, types.ConfigFile{Filename: name, Content: read(t, "../docker/"+name)})
	}
	project, err := loader.LoadWithContext(context.Background(), types.ConfigDetails{
		WorkingDir:  "../docker",
		ConfigFiles: files,
		Environment: types.Mapping{"MERIDIAN_KEYS": "app=" + strings.Repeat("s", 32), "MERIDIAN_PROJECTS_SEAL_KEY": strings.Repeat("k", 64)},
	})
	if err != nil {
		t.Fatal(err)
	}
	if names := project.ServiceNames(); len(names) != 3 {
		t.Fatalf("three regions, not %v", names)
	}
	config := string(read(t, "../docker/node.yaml"))
	for _, s := range project.Services {
		t.Run(s.Name, func(t *testing.T) {
			env := map[string]string{}
			for k, v := range s.Environment {
				env[k] = *v
			}
			if s.StopGracePeriod == nil || time.Duration(*s.StopGracePeriod) <= time.Minute {
				t.Error("the grace period is no longer than the default of node.drain_deadline")
			}
			checkConfig(t, config, env)
		})
	}
	return project
}
