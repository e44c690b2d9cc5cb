package main

import (
	"cmp"
	"go/ast"
	"net/http"
	"slices"
	"strconv"
	"testing"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/reference"
)

func TestReferenceErrors(t *testing.T) {
	page := referencePage(t, "errors")
	explain := func(part string, rows [][]string, header ...string) {
		require.NotEmpty(t, rows, part)
		page.Explain(part, append(header, "Cause", "What to do"), rows)
	}
	refusals := allRefusals(t)
	explain("tokens", tokenErrors(t), "Message")
	explain("joins", refusals["joins"], "Status", "Message")
	explain("disconnects", protocolNames(t, "LeaveReason", livekit.DisconnectReason_name), "Reason")
	explain("requests", protocolNames(t, "RequestReason", livekit.RequestResponse_Reason_name)[1:], "Reason") // without OK
	explain("subscriptions", protocolNames(t, "SubscriptionError", livekit.SubscriptionError_name), "Error")
	explain("close codes of signalling", closeCodes(t, "sfu/signal", "CloseCode"), "Code")
	explain("server API", twirpCodes(t), "Status", "Code")
	explain("calls", refusals["calls"], "Status", "Code")
	explain("close codes of the inbox", closeCodes(t, "services/calls/api", "websocket.StatusCode"), "Code")
	explain("agents", refusals["agents"], "Status", "Message")
	explain("close codes of agents", closeCodes(t, "services/agents", "websocket.StatusCode"), "Code")
	explain("others", refusals["others"], "Status", "Message")
	for _, part := range []string{"WHIP", "edges", "recordings", "broadcasts", "operators"} { // these errors bring their own way out
		for _, row := range refusals[part] {
			assert.NotContains(t, row, "", "an error of %s has no text or no hint", part)
		}
		page.Fill(part, reference.Table([]string{"Status", "`error`", "`hint`"}, refusals[part]))
	}
	require.NoError(t, page.Check())
}

// refusalForm says how to read a call or a literal that makes an HTTP error.
type refusalForm struct {
	part    string // of the page; empty if the error does not reach a client in this form
	status  int    // if the form implies it; otherwise an argument names it
	columns []int  // the arguments that the page shows; formatted for a format with its arguments
	hint    string // if the form implies it
}

const formatted = -1

// refusalForms has the forms by package, and by the name of the function or type. allRefusals fails for any other that has the status of an error.
var refusalForms = map[string]map[string]refusalForm{
	"node": {"httpapi.New": {part: "others", columns: []int{1}}},
	"node/internal/admission": {
		"signal.RefusedError": {part: "joins", columns: []int{1}},
		"httpapi.Coded":       {part: "WHIP", columns: []int{2, 3}},
		"httpapi.New":         {part: "others", columns: []int{1}},
	},
	"node/internal/bridge": {"signal.RefusedError": {part: "joins", columns: []int{1}}},
	"node/internal/drain":  {"httpapi.New": {part: "others", columns: []int{1}}},
	"node/internal/status": {"httpapi.WriteJSON": {}}, // notCaughtUp, which the page's introduction has
	"sfu/localroom":        {"signal.RefusedError": {part: "joins", columns: []int{1}}},
	"sfu/signal": {
		"RefusedError":  {part: "joins", columns: []int{1}},
		"unauthorized":  {part: "joins", status: http.StatusUnauthorized, columns: []int{0}},
		"badRequest":    {part: "joins", status: http.StatusBadRequest, columns: []int{0}},
		"httpapi.New":   {part: "joins", columns: []int{1}},
		"w.WriteHeader": {}, // a wrong path or method, without a text
	},
	"services/agents": {"deny": {part: "agents", columns: []int{2}}},
	"sfu/whip": {
		"httpapi.Coded": {part: "WHIP", columns: []int{2, 3}},
		"unsupported":   {part: "WHIP", status: http.StatusUnprocessableEntity, columns: []int{formatted}, hint: "change the client's settings"},
	},
	"node/api": {
		"httpapi.New":    {part: "operators", columns: []int{1, 2}},
		"httpapi.Coded":  {part: "operators", columns: []int{2, 3}},
		"invalidRequest": {part: "operators", status: http.StatusBadRequest, columns: []int{0, 1}},
		"forbid":         {part: "edges", status: http.StatusForbidden, columns: []int{0, 1}},
		"map[string]int": {}, // see twirpCodes
		"outcomeOf":      {}, // for the audit log
	},
	"services/calls": {
		"Refusal": {part: "calls", columns: []int{1}},
		"":        {part: "calls", columns: []int{2}}, // the table in refusalOf
	},
	"services/broadcast": {"httpapi.Coded": {part: "broadcasts", columns: []int{2, 3}}},
	"services/calls/api": {"httpapi.Coded": {part: "calls", columns: []int{1}}},
	"tenant/account":     {"httpapi.Coded": {part: "calls", columns: []int{1}}},
}

// partOfFile overrides the part of a form, for the files that serve a group of routes.
var partOfFile = map[string]string{
	"node/api/edges.go": "edges", "node/api/tokensource.go": "edges", "node/api/recordings.go": "recordings",
	"node/api/broadcasts.go": "broadcasts",
}

// allRefusals returns the HTTP errors in the source as rows, by the part of the page.
func allRefusals(t *testing.T) map[string][][]string {
	rows := map[string][][]string{}
	for dir, forms := range refusalForms {
		source := sourceOf(t, dir)
		for _, use := range source.Uses() {
			form, known := forms[use.Of]
			status := form.status
			for _, arg := range use.Args {
				status = cmp.Or(status, reference.ErrorStatus(arg))
			}
			if status == 0 {
				continue
			}
			assert.True(t, known, "%s/%s makes an error with %q: add that to refusalForms", dir, use.File, use.Of)
			if form.part == "" {
				continue
			}
			row := []string{strconv.Itoa(status)}
			for _, i := range form.columns {
				switch {
				case i == formatted:
					row = append(row, reference.Plain(source.Format(use.Args)))
				case i >= len(use.Args):
					row = append(row, "")
				case form.part == "calls":
					row = append(row, reference.Code(source.Text(use.Args[i])))
				default:
					row = append(row, reference.Plain(source.Text(use.Args[i])))
				}
			}
			if form.hint != "" {
				row = append(row, form.hint)
			}
			if len(row) == 3 && row[1] == reference.Varies && row[2] == reference.Varies {
				continue // it passes on an error that is made elsewhere
			}
			part := cmp.Or(partOfFile[dir+"/"+use.File], form.part)
			rows[part] = append(rows[part], row)
		}
	}
	api := sourceOf(t, "node/api")
	statuses := mapLiteral(t, api, "twirpStatus")
	for code, hint := range mapLiteral(t, api, "recordingHints") {
		rows["recordings"] = append(rows["recordings"], []string{strconv.Itoa(reference.ErrorStatus(statuses[code])), reference.Varies, api.Text(hint)})
	}
	for part := range rows {
		rows[part] = sortedRows(rows[part])
	}
	return rows
}

func sortedRows(rows [][]string) [][]string {
	slices.SortFunc(rows, slices.Compare)
	return slices.CompactFunc(rows, slices.Equal)
}

// mapLiteral returns the entries of a package's map with strings as keys.
func mapLiteral(t *testing.T, source *reference.Package, name string) map[string]ast.Expr {
	literal, ok := source.Value(name).(*ast.CompositeLit)
	require.True(t, ok, "there is no map %s", name)
	entries := map[string]ast.Expr{}
	for _, e := range literal.Elts {
		pair := e.(*ast.KeyValueExpr)
		entries[source.Text(pair.Key)] = pair.Value
	}
	return entries
}

// twirpCodes returns the codes of the server API with their statuses.
func twirpCodes(t *testing.T) (rows [][]string) {
	api := sourceOf(t, "node/api")
	statuses := mapLiteral(t, api, "twirpStatus")
	for code, status := range statuses {
		rows = append(rows, []string{strconv.Itoa(reference.ErrorStatus(status)), reference.Code(code)})
	}
	for _, use := range api.Uses() {
		if use.Of == "twirpError" && api.Text(use.Args[0]) != reference.Varies {
			assert.Contains(t, statuses, api.Text(use.Args[0]), "%s uses a code that twirpStatus lacks", use.File)
		}
	}
	return sortedRows(rows)
}

// tokenErrors returns the reasons for which a token is invalid.
func tokenErrors(t *testing.T) [][]string {
	source := sourceOf(t, "tenant/token")
	rows := [][]string{{source.Text(source.Value("ErrRevoked"))}}
	for _, use := range source.Uses() {
		if use.Func == "Verify" && use.Of == "fmt.Errorf" {
			rows = append(rows, []string{reference.Plain(source.Format(use.Args))})
		}
	}
	return sortedRows(rows)
}

// protocolNames returns the constants of a type in package signal by their names in the protocol, which are those that SDKs show.
func protocolNames(t *testing.T, typeName string, names map[int32]string) (rows [][]string) {
	constants, err := sourceOf(t, "sfu/signal").Constants(typeName)
	require.NoError(t, err)
	for _, c := range constants {
		require.Contains(t, names, int32(c.Value), "the protocol has no %s", c.Name)
		rows = append(rows, []string{reference.Code(names[int32(c.Value)])})
	}
	return rows
}

// closeCodes returns the codes with which a package closes WebSockets: its own constants of a type, and the library's that it names.
func closeCodes(t *testing.T, dir, typeName string) (rows [][]string) {
	source := sourceOf(t, dir)
	constants, err := source.Constants(typeName)
	require.NoError(t, err)
	for _, c := range constants {
		rows = append(rows, []string{strconv.Itoa(c.Value)})
	}
	used := source.Selected("websocket")
	for code := websocket.StatusNormalClosure; code <= websocket.StatusTLSHandshake; code++ {
		if slices.Contains(used, code.String()) {
			rows = append(rows, []string{strconv.Itoa(int(code))})
		}
	}
	return sortedRows(rows)
}
