package backup

import (
	"bytes"
	"encoding/json"
	"io"
)

// dumpTable is the line with which a table begins in a dump of package sqldb.
type dumpTable struct {
	Name    string   `json:"table"`
	Columns []string `json:"columns"`
}

// rowEditor passes a dump on, and lets a function replace each row. A row that it replaces by nil is left out.
type rowEditor struct {
	to   io.Writer
	edit func(t *dumpTable, row []byte) ([]byte, error)

	table dumpTable
	line  []byte // the part that has arrived
}

func (e *rowEditor) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		if e.line = append(e.line, part...); part[len(part)-1] != '\n' {
			break
		}
		if err := e.pass(e.line[:len(e.line)-1]); err != nil {
			return 0, err
		}
		e.line = e.line[:0]
	}
	return len(p), nil
}

func (e *rowEditor) pass(line []byte) (err error) {
	if bytes.HasPrefix(line, []byte("[")) {
		line, err = e.edit(&e.table, line)
	} else {
		e.table = dumpTable{}
		_ = json.Unmarshal(line, &e.table) // sqldb.Load refuses a damaged line.
	}
	if err == nil && line != nil {
		_, err = e.to.Write(append(line, '\n'))
	}
	return err
}
