package sqldb

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// This file writes a row as a line of JSON that is the same for both engines, and reads it.

type columnType string

// The types that a dump carries. Times are integers, and no column counts by itself.
const (
	typeText    columnType = "TEXT"             // a string, or {"base64": …} if it is not UTF-8
	typeInteger columnType = "BIGINT"           // a number
	typeBoolean columnType = "BOOLEAN"          // true or false
	typeFloat   columnType = "DOUBLE PRECISION" // a number, or "NaN", "+Inf" or "-Inf"
	typeBytes   columnType = "BYTEA"            // a string of base64
)

var columnTypes = []columnType{typeText, typeInteger, typeBoolean, typeFloat, typeBytes}

type binaryText struct {
	Base64 []byte `json:"base64"`
}

// encodeRow returns the line of a row, whose values come from a driver or from decodeRow.
func (t *table) encodeRow(row []any) ([]byte, error) {
	values := make([]any, len(row))
	for i, v := range row {
		var ok bool
		if values[i], ok = t.types[i].encode(v); !ok {
			return nil, fmt.Errorf("%s has a value of the type %T in the column %s, which is %s: correct or delete the row", t.nameRow(row), v, t.Columns[i], t.types[i])
		}
	}
	return json.Marshal(values)
}

// encode reports false for a value of another type, which SQLite lets any column have.
func (c columnType) encode(v any) (_ any, ok bool) {
	switch v := v.(type) {
	case nil:
		return nil, true
	case []byte:
		if c == typeBytes {
			return base64.StdEncoding.EncodeToString(v), true
		}
		return c.encode(string(v))
	case string:
		if !utf8.ValidString(v) {
			return binaryText{[]byte(v)}, c == typeText
		}
		return v, c == typeText
	case bool:
		return v, c == typeBoolean
	case int64:
		if c == typeBoolean {
			return v == 1, v == 0 || v == 1
		}
		return v, c == typeInteger
	case float64:
		if math.IsNaN(v) || math.IsInf(v, 0) {
			return strconv.FormatFloat(v, 'g', -1, 64), c == typeFloat
		}
		if v == 0 {
			v = 0 // SQLite does not keep the sign of zero.
		}
		return v, c == typeFloat
	}
	return nil, false
}

func (t *table) decodeRow(line []byte) ([]any, error) {
	var row []any
	d := json.NewDecoder(bytes.NewReader(line))
	d.UseNumber()
	if d.Decode(&row) != nil || len(row) != len(t.Columns) {
		return nil, fmt.Errorf("%w: a row of %s is no list of %d values", errBadDump, t.Name, len(t.Columns))
	}
	for i, v := range row {
		var err error
		if row[i], err = t.types[i].decode(v); err != nil {
			return nil, fmt.Errorf("%w: a value of %s.%s is no %s", errBadDump, t.Name, t.Columns[i], t.types[i])
		}
	}
	return row, nil
}

func (c columnType) decode(v any) (any, error) {
	switch v := v.(type) {
	case nil:
		return v, nil
	case bool:
		if c == typeBoolean {
			return v, nil
		}
	case json.Number:
		if c == typeInteger {
			return v.Int64()
		}
		if c == typeFloat {
			return v.Float64()
		}
	case string:
		if c == typeText {
			return v, nil
		}
		if c == typeFloat {
			return strconv.ParseFloat(v, 64)
		}
		if c == typeBytes {
			return base64.StdEncoding.DecodeString(v)
		}
	case map[string]any:
		if text, ok := v["base64"].(string); ok && c == typeText {
			b, err := base64.StdEncoding.DecodeString(text)
			return string(b), err
		}
	}
	return nil, errors.ErrUnsupported
}

// checkForPostgres returns an error for a row with text that PostgreSQL cannot hold ("Character Types" in its manual).
func (t *table) checkForPostgres(row []any) error {
	for i, v := range row {
		if text, ok := v.(string); ok && (strings.ContainsRune(text, 0) || !utf8.ValidString(text)) {
			return fmt.Errorf("%s has a NUL byte or invalid UTF-8 in the column %s, which PostgreSQL cannot store: change or erase it in the source", t.nameRow(row), t.Columns[i])
		}
	}
	return nil
}

// nameRow names a row by its key. The other values may be secret.
func (t *table) nameRow(row []any) string {
	var key []string
	for _, i := range t.key {
		value := row[i]
		if b, ok := value.([]byte); ok {
			value = string(b)
		}
		key = append(key, fmt.Sprintf("%s %.80q", t.Columns[i], fmt.Sprint(value)))
	}
	return "the row of " + t.Name + " with " + strings.Join(key, " and ")
}
