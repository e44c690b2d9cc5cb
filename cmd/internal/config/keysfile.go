package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"

	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// readKeys is node.Config.ReadKeys for keys_file. An error of the machine, such as too many open files, says nothing
// about the keys, and is no *node.KeysFileError.
func readKeys(name string) (token.Keys, error) {
	data, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, &node.KeysFileError{Err: err, Has: func(_, _ string) bool { return false }}
	} else if err != nil {
		return nil, err
	}
	keys := token.Keys{}
	if err := userinput.DecodeYAML(data, &keys, ""); err != nil {
		if text, err := userinput.Text(data); err == nil {
			data = text
		}
		return nil, &node.KeysFileError{
			Err: fmt.Errorf("%s: %w (write one 'key: secret' per line)", name, err),
			Has: func(key, secret string) bool { return showsValue(data, key) && showsValue(data, secret) },
		}
	}
	return keys, nil
}

// showsValue reports whether YAML that cannot be parsed has a whole value with no comment sign before it in its line.
func showsValue(yaml []byte, value string) bool {
	found, _ := regexp.Match(`(?m)^([^#\n]*[\s"'{,:])?`+regexp.QuoteMeta(value)+`($|[\s"',:}])`, yaml)
	return found // A value that is not UTF-8 is in no such file.
}
