// Package install tests the scripts that install and update a node (terraform/modules/mesh/files). They run with a folder as root, and
// with mocks of the clouds' metadata and secret services. Commands that would change the machine are only recorded.
package install

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	scripts = "../../modules/mesh/files"
	lib     = "/usr/local/lib/meridian/"
	program = "#!/bin/sh\necho \"meridian $* $MERIDIAN_CALLS_DATABASE\" >>\"$CALLS\"\n"
)

// machine is a folder that represents a new machine.
type machine struct {
	root, calls, bin string
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	dir := t.TempDir()
	m := &machine{root: filepath.Join(dir, "root"), calls: filepath.Join(dir, "calls"), bin: filepath.Join(dir, "bin")}
	for _, command := range []string{"systemctl", "systemd-sysusers", "sysctl", "chown"} {
		m.write(t, m.bin, command, "#!/bin/sh\necho \"$(basename \"$0\") $*\" >>\"$CALLS\"\n")
	}
	// After setpriv's options comes the command to run.
	m.write(t, m.bin, "setpriv", "#!/bin/sh\nwhile [ \"${1#--}\" != \"$1\" ]; do shift; done\nexec \"$@\"\n")
	m.write(t, m.root, "etc/meridian/meridian.yaml", "id: __NODE__\nadvertise: __IPV4__:7946\n")
	return m
}

func (m *machine) write(t *testing.T, under, name, text string) {
	t.Helper()
	name = filepath.Join(under, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

// install runs the script with this install.conf and returns its output.
func (m *machine) install(t *testing.T, conf map[string]string) (string, error) {
	t.Helper()
	for _, name := range []string{"common", "install", "update"} {
		text, err := os.ReadFile(filepath.Join(scripts, name))
		if err != nil {
			t.Fatal(err)
		}
		m.write(t, m.root, lib+name, string(text))
	}
	m.write(t, m.root, lib+"install.conf", assignments(conf))
	return m.run(t, "install")
}

func assignments(conf map[string]string) string {
	var lines strings.Builder
	for _, k := range slices.Sorted(maps.Keys(conf)) {
		fmt.Fprintf(&lines, "%s='%s'\n", k, conf[k])
	}
	return lines.String()
}

func (m *machine) run(t *testing.T, script string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), m.root+lib+script, args...)
	cmd.Env = append(os.Environ(), "ROOT="+m.root, "CALLS="+m.calls, "PATH="+m.bin+":"+os.Getenv("PATH"), "no_proxy=*")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *machine) read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(m.root, name))
	if err != nil {
		t.Error(err)
	}
	return string(text)
}

// serve mocks the program's download and a cloud's services: path → answer.
func serve(t *testing.T, answers map[string]func(r *http.Request, body string) string) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path == "/meridian" {
			_, _ = io.WriteString(w, program)
		} else if answer := answers[r.URL.Path]; answer != nil {
			_, _ = io.WriteString(w, answer(r, string(body)))
		} else {
			t.Errorf("%s %s: unexpected request", r.Method, r.URL)
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func says(text string) func(*http.Request, string) string {
	return func(*http.Request, string) string { return text }
}

func checksum() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(program))) }

func encoded(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

func TestEdgeOnAWS(t *testing.T) {
	m := newMachine(t)
	asked := func(header, want, answer string) func(*http.Request, string) string {
		return func(r *http.Request, _ string) string {
			if r.Header.Get(header) != want {
				t.Errorf("%s: %s is %q, want %q", r.URL, header, r.Header.Get(header), want)
			}
			return answer
		}
	}
	metadata := func(answer string) func(*http.Request, string) string {
		return asked("X-Aws-Ec2-Metadata-Token", "session", answer)
	}
	url := serve(t, map[string]func(*http.Request, string) string{
		"/latest/api/token":                               asked("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300", "session"),
		"/latest/meta-data/instance-id":                   metadata("i-0abc"),
		"/latest/meta-data/public-ipv4":                   metadata("203.0.113.9"),
		"/latest/meta-data/iam/security-credentials/":     metadata("role"),
		"/latest/meta-data/iam/security-credentials/role": metadata("{\n  \"AccessKeyId\" : \"AKID\",\n  \"SecretAccessKey\" : \"s/e+c\",\n  \"Token\" : \"tok/en==\"\n}"),
		"/": func(r *http.Request, body string) string {
			authorization := r.Header.Get("Authorization")
			for _, want := range []string{"Credential=AKID/", "/eu-west-1/ssm/aws4_request", "x-amz-security-token", "x-amz-target"} {
				if !strings.Contains(authorization, want) {
					t.Errorf("Authorization %q lacks %q", authorization, want)
				}
			}
			if want := `{"Name":"/meridian/eu-west/keys.yaml","WithDecryption":true}`; body != want {
				t.Errorf("request %s, want %s", body, want)
			}
			return `{"Parameter":{"Name":"/meridian/eu-west/keys.yaml","Type":"SecureString","Value":"` + encoded("app: secret\n") + `","Version":1}}`
		},
	})
	out, err := m.install(t, map[string]string{
		"REGION": "eu-west", "EDGE": "aws", "BINARY_URL": url + "/meridian", "BINARY_SHA256": checksum(),
		"STORE": "aws", "STORE_URL": url, "METADATA": url, "LOCATION": "eu-west-1", "SECRETS": "keys.yaml=/meridian/eu-west/keys.yaml",
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if got := m.read(t, "etc/meridian/meridian.yaml"); got != "id: eu-west-edge-0abc\nadvertise: 203.0.113.9:7946\n" {
		t.Errorf("configuration:\n%s", got)
	}
	if got := m.read(t, "etc/meridian/keys.yaml"); got != "app: secret\n" {
		t.Errorf("keys.yaml: %q", got)
	}
	calls, _ := os.ReadFile(m.calls)
	check, start := strings.Index(string(calls), "meridian check-config"), strings.Index(string(calls), "systemctl start meridian")
	if check < 0 || start < check {
		t.Errorf("the configuration must be checked before the service starts; calls:\n%s", calls)
	}
}

func TestNodeOnGoogleCloud(t *testing.T) {
	m := newMachine(t)
	url := serve(t, map[string]func(*http.Request, string) string{
		"/computeMetadata/v1/instance/service-accounts/default/token": says(`{"access_token":"ya29.x","expires_in":3599,"token_type":"Bearer"}`),
		"/computeMetadata/v1/project/project-id":                      says("example"),
		"/v1/projects/example/secrets/meridian-us-east-join-token/versions/latest:access": func(r *http.Request, _ string) string {
			if got := r.Header.Get("Authorization"); got != "Bearer ya29.x" {
				t.Errorf("Authorization %q", got)
			}
			return "{\n  \"name\": \"projects/1/secrets/x/versions/1\",\n  \"payload\": {\n    \"data\": \"" + encoded(encoded("mjt1.a.b\n")) + "\",\n    \"dataCrc32c\": \"1\"\n  }\n}\n"
		},
	})
	out, err := m.install(t, map[string]string{
		"REGION": "us-east", "BINARY_URL": url + "/meridian", "BINARY_SHA256": checksum(),
		"STORE": "gcp", "STORE_URL": url, "METADATA": url, "SECRETS": "join-token=meridian-us-east-join-token",
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if got := m.read(t, "etc/meridian/join-token"); got != "mjt1.a.b\n" {
		t.Errorf("join-token: %q", got)
	}
}

func TestAnotherProgramIsNotInstalled(t *testing.T) {
	m := newMachine(t)
	url := serve(t, nil)
	out, err := m.install(t, map[string]string{"REGION": "eu-west", "BINARY_URL": url + "/meridian", "BINARY_SHA256": strings.Repeat("0", 64)})
	if err == nil || !strings.Contains(out, "does not have the SHA-256") {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := os.Stat(filepath.Join(m.root, "usr/local/bin/meridian")); err == nil {
		t.Error("the program was installed anyway")
	}
}

// refusing serves the program, and refuses all else.
func refusing(t *testing.T) map[string]string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/meridian":
			_, _ = io.WriteString(w, program)
		case strings.HasSuffix(r.URL.Path, "/public-ipv4"):
			_, _ = io.WriteString(w, "203.0.113.9")
		default:
			http.Error(w, "no", http.StatusForbidden)
		}
	}))
	t.Cleanup(server.Close)
	return map[string]string{
		"REGION": "eu-west", "BINARY_URL": server.URL + "/meridian", "BINARY_SHA256": checksum(),
		"STORE_URL": server.URL, "METADATA": server.URL, "LOCATION": "eu-west-1", "RETRIES": "0",
	}
}

func TestAFailedStepIsNamedAndNothingStarts(t *testing.T) {
	for want, more := range map[string]map[string]string{
		"gives no name or no public address": {"EDGE": "aws"},
		"the secret /keys is empty":          {"STORE": "aws", "SECRETS": "keys.yaml=/keys"},
		"the secret keys is empty":           {"STORE": "gcp", "SECRETS": "keys.yaml=keys"},
		"cannot download":                    {"BINARY_URL": "file:///missing/meridian"},
	} {
		t.Run(want, func(t *testing.T) {
			m, conf := newMachine(t), refusing(t)
			maps.Copy(conf, more)
			out, err := m.install(t, conf)
			if err == nil || !strings.Contains(out, want) || !strings.Contains(out, "/install again") {
				t.Errorf("%v\n%s", err, out)
			}
			if calls, _ := os.ReadFile(m.calls); strings.Contains(string(calls), "systemctl enable") {
				t.Errorf("the service was started; calls:\n%s", calls)
			}
			if got := m.read(t, "etc/meridian/meridian.yaml"); !strings.Contains(got, "__NODE__") {
				t.Errorf("a second run could not name the edge:\n%s", got)
			}
		})
	}
}

func TestAKernelThatRefusesLargerBuffersGetsANode(t *testing.T) {
	m := newMachine(t)
	m.write(t, m.bin, "sysctl", "#!/bin/sh\nexit 1\n")
	if out, err := m.install(t, refusing(t)); err != nil || !strings.Contains(out, "small socket buffers") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestSecretSettingsAreCheckedToo(t *testing.T) {
	m := newMachine(t)
	m.write(t, m.root, "etc/meridian/environment", `MERIDIAN_CALLS_DATABASE="postgres://a:\$b@db"`+"\n")
	if out, err := m.install(t, refusing(t)); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if calls, _ := os.ReadFile(m.calls); !strings.Contains(string(calls), "meridian.yaml postgres://a:$b@db\n") {
		t.Errorf("check-config did not get the variable; calls:\n%s", calls)
	}
}
