package mesh

import (
	"fmt"
	"log/slog"
	"strings"
)

// Project identifies one application on the mesh: 1 to MaxProjectLength characters of [a-z0-9-]. The zero value is DefaultProject, so records of
// releases without projects belong to that. As text it is "default".
type Project string

const (
	// DefaultProject has the API keys of the configuration files.
	DefaultProject Project = ""
	// MaxProjectLength is the number of characters of a Project.
	MaxProjectLength = 40

	defaultProjectText = "default"
)

// qualifier begins a name that contains its project. Unicode sets this noncharacter aside for use inside a program, so applications have no
// names that begin with it. One that does is qualified in the default project too, and cannot pass for a name of another.
const qualifier = "\uFDD0"

// MaxQualifiedLength is the number of bytes of a RoomName.
const MaxQualifiedLength = len(qualifier) + MaxProjectLength + len("/") + MaxNameLength

// ParseProject returns s as a Project if it is valid.
func ParseProject(s string) (Project, error) {
	if s == defaultProjectText {
		return DefaultProject, nil
	}
	if len(s) == 0 || len(s) > MaxProjectLength {
		return "", fmt.Errorf("%w: a project's ID must have 1 to %d characters, not %d", ErrInvalidName, MaxProjectLength, len(s))
	}
	if err := checkLabel("project ID", s); err != nil {
		return "", err
	}
	return Project(s), nil
}

// String returns the ID as people write it.
func (p Project) String() string {
	if p == DefaultProject {
		return defaultProjectText
	}
	return string(p)
}

// MarshalText implements encoding.TextMarshaler.
func (p Project) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Project) UnmarshalText(text []byte) (err error) {
	*p, err = ParseProject(string(text))
	return err
}

// Qualify returns a text that is unique in the mesh for a name that is unique in the project. For the default project it is the name itself.
// Qualified names are for nodes and their stores: an application never sends or gets one.
func (p Project) Qualify(name string) string {
	if p == DefaultProject && !strings.HasPrefix(name, qualifier) {
		return name
	}
	return qualifier + string(p) + "/" + name
}

// Unqualify is the inverse of Qualify.
func Unqualify(qualified string) (p Project, name string) {
	rest, ok := strings.CutPrefix(qualified, qualifier)
	if !ok {
		return DefaultProject, qualified
	}
	id, name, _ := strings.Cut(rest, "/")
	return Project(id), name
}

// Room returns the room that has a name in the project. It does not check the name. The empty name is no room in any project.
func (p Project) Room(name string) RoomName {
	if name == "" {
		return ""
	}
	return RoomName(p.Qualify(name))
}

// ParseRoom is Room for a name that an application has sent: it must be 1 to MaxNameLength bytes of UTF-8.
func (p Project) ParseRoom(name string) (RoomName, error) {
	if err := checkName("room name", name); err != nil {
		return "", err
	}
	return p.Room(name), nil
}

// Project returns the project to which the room belongs.
func (r RoomName) Project() Project {
	p, _ := Unqualify(string(r))
	return p
}

// Local returns the name that the room has in its project, which is the only one that applications see.
func (r RoomName) Local() string {
	_, name := Unqualify(string(r))
	return name
}

// Check returns an error unless ParseRoom can return r. It is for names that come from other nodes or from the disk.
func (r RoomName) Check() error {
	p, name := Unqualify(string(r))
	if p != DefaultProject {
		var err error
		if p, err = ParseProject(string(p)); err != nil {
			return err
		}
	}
	again, err := p.ParseRoom(name)
	if err == nil && again != r {
		return fmt.Errorf("%w: room name has a malformed project", ErrInvalidName)
	}
	return err
}

// LogValue implements slog.LogValuer. A room of the default project is logged by its name, any other as project/name.
func (r RoomName) LogValue() slog.Value {
	p, name := Unqualify(string(r))
	if p != DefaultProject {
		name = string(p) + "/" + name
	}
	return slog.StringValue(name)
}
