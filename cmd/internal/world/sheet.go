package world

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// This file splits CSV into cells, whichever spreadsheet and locale saved it.

// row is a line with at least one value. All rows of a sheet have equally many cells, and a cell without a value is empty.
type row struct {
	line  int
	cells []string
}

// readSheet returns the cells of a file, without comments and without empty rows and columns.
func readSheet(data []byte) ([]row, error) {
	if bytes.HasPrefix(data, []byte("PK\x03\x04")) || bytes.HasPrefix(data, []byte("\xd0\xcf\x11\xe0")) {
		return nil, errors.New("this is a workbook or an archive: save the sheet as CSV")
	}
	data, err := userinput.ExactText(data)
	if err != nil {
		return nil, fmt.Errorf(`%w, in Excel as "CSV UTF-8"`, err)
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data))
	var rows []row
	most := 0
	for _, separator := range "\t;|," { // The comma loses a tie, because it may be a decimal comma.
		split, withNumber := splitRows(text, separator), 0
		for _, r := range split {
			if r.values() > 1 && slices.ContainsFunc(r.cells, meantAsNumber) {
				withNumber++
			}
		}
		if withNumber > most {
			rows, most = split, withNumber
		}
	}
	return dropEmptyColumns(rows), nil
}

// noValue has the ways to write that nothing was measured. "NA" is also Namibia, so only a cell for a number may have it.
var noValue = []string{"-", "--", "–", "—", "?", "n/a", "#n/a", "#div/0!", "null", "nan", "none"}

func splitRows(text string, separator rune) (rows []row) {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma, r.FieldsPerRecord, r.LazyQuotes, r.TrimLeadingSpace = separator, -1, true, separator != '\t'
	for {
		cells, err := r.Read()
		if err != nil { // with these options, only the end
			return rows
		}
		for i, cell := range cells {
			cells[i] = strings.TrimFunc(cell, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsGraphic(r) })
			if slices.Contains(noValue, strings.ToLower(cells[i])) {
				cells[i] = ""
			}
		}
		line, _ := r.FieldPos(0)
		if found := (row{line, cells}); found.values() > 0 && !strings.HasPrefix(cells[0], "# ") {
			rows = append(rows, found)
		}
	}
}

func dropEmptyColumns(rows []row) []row {
	var used []int
	for _, r := range rows {
		for column, cell := range r.cells {
			if at, known := slices.BinarySearch(used, column); cell != "" && !known {
				used = slices.Insert(used, at, column)
			}
		}
	}
	for i, r := range rows {
		rows[i].cells = make([]string, len(used))
		for j, column := range used {
			if column < len(r.cells) {
				rows[i].cells[j] = r.cells[column]
			}
		}
	}
	return rows
}

func (r row) values() (n int) {
	for _, cell := range r.cells {
		if cell != "" {
			n++
		}
	}
	return n
}

var numberCell = regexp.MustCompile(`(?i)^'?([-+]?(?:\d+[.,]?\d*|[.,]\d+)(?:e[-+]?\d+)?)\pZ*(?:ms)?$`)

func isNumber(cell string) bool { return numberCell.MatchString(cell) }

// roughNumber also matches one with a typo, a separator of thousands or another unit.
var roughNumber = regexp.MustCompile(`^\d[\d.,]*\pZ*\pL{0,3}\d*$`)

func meantAsNumber(cell string) bool { return isNumber(cell) || roughNumber.MatchString(cell) }

// milliseconds reads "178.5", "178,5" and "178.5 ms".
func milliseconds(cell string) (ms float64, ok bool) {
	m := numberCell.FindStringSubmatch(cell)
	if m == nil {
		return 0, false
	}
	ms, err := strconv.ParseFloat(strings.Replace(m[1], ",", ".", 1), 64)
	return ms, err == nil
}
