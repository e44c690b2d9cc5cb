package livekitconfig

import (
	"bytes"
	"errors"
	"strings"

	"go.yaml.in/yaml/v3"
)

// document is a YAML file whose keys keep the order in which they were set.
type document struct {
	root yaml.Node
	err  error
}

// set adds a key, such as "http.tls.mode", with a comment for its line.
func (d *document) set(path string, value any, comment string) {
	at := &d.root
	for name := range strings.SplitSeq(path, ".") {
		at = child(at, name)
	}
	d.err = errors.Join(d.err, at.Encode(value))
	if at.Kind == yaml.SequenceNode && len(at.Content) > 0 && at.Content[0].Kind == yaml.ScalarNode {
		at.Style = yaml.FlowStyle
	}
	at.LineComment = comment
}

// child returns the value of a key in a mapping, and adds the key if it is missing.
func child(section *yaml.Node, name string) *yaml.Node {
	section.Kind = yaml.MappingNode
	for i := 0; i < len(section.Content); i += 2 {
		if section.Content[i].Value == name {
			return section.Content[i+1]
		}
	}
	value := new(yaml.Node)
	section.Content = append(section.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: name}, value)
	return value
}

func (d *document) text() ([]byte, error) {
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	err := errors.Join(d.err, enc.Encode(&d.root), enc.Close())
	return out.Bytes(), err
}
