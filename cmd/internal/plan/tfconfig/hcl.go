package tfconfig

import (
	_ "embed" // for the template
	"fmt"
	"strings"
	"text/template"
	"unicode"
)

//go:embed main.tf.tmpl
var mainTemplate string

// providers are those of the clouds' modules.
var providers = map[string]struct{ name, source, version, title string }{
	"aws":     {"aws", "hashicorp/aws", ">= 6.10", "AWS"},
	"gcp":     {"google", "hashicorp/google", ">= 6.0", "Google Cloud"},
	"hetzner": {"hcloud", "hetznercloud/hcloud", ">= 1.65", "Hetzner"},
}

// hcl returns main.tf, as 'terraform fmt' lays it out.
func (m Mesh) hcl(modules source) (string, error) {
	used, width := m.clouds(), 0
	for _, cloud := range used {
		width = max(width, len(providers[cloud].name))
	}
	var required, regions []string
	for _, cloud := range used {
		p := providers[cloud]
		required = append(required, fmt.Sprintf("%-*s = { source = %q, version = %q }", width, p.name, p.source, p.version))
	}
	for _, r := range m.Regions {
		regions = append(regions, r.hcl(len(used) > 1))
	}
	var settings []string
	width = 0
	for _, s := range m.settings {
		width = max(width, len(s[0]))
	}
	for _, s := range m.settings {
		settings = append(settings, fmt.Sprintf("%-*s = { %s }", width, s[0], s[1]))
	}
	t, err := template.New("main.tf").Funcs(template.FuncMap{
		"quote":  quote,
		"source": func(folders ...string) string { return quote(modules.of(strings.Join(folders, "/"))) },
	}).Parse(mainTemplate)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	err = t.Execute(&b, map[string]any{
		"Clouds": used, "Providers": required, "Regions": regions, "Voters": m.Voters, "ZoneAt": providers[used[0]].title,
		"Stores": m.stores, "Settings": settings, "Encoders": m.encoders, "CDN": m.cdn,
	})
	return b.String(), err
}

func (r Region) hcl(withCloud bool) string {
	text := "{ name = " + quote(r.Name)
	if withCloud {
		text += ", cloud = " + quote(r.Cloud)
	}
	text += fmt.Sprintf(", location = %s, nodes = %d, size = %s", quote(r.Location), r.Nodes, quote(r.Size))
	if r.Capacity > 0 {
		text += fmt.Sprintf(", capacity = %d", r.Capacity)
	}
	if r.arch() != "amd64" {
		text += ", arch = " + quote(r.arch())
	}
	text += fmt.Sprintf(", latitude = %.2f, longitude = %.2f", r.site.Latitude, r.site.Longitude)
	if r.Edges > 0 {
		text += fmt.Sprintf(", edges = { max = %d, target_cpu = %d }", r.Edges, r.TargetCPU)
	}
	return text + " }"
}

// quote returns text as a string of HCL, in which nothing is interpreted (HCL Native Syntax Specification, "Template Expressions").
func quote(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b.WriteString(`\` + string(r))
		case !unicode.IsPrint(r):
			fmt.Fprintf(&b, `\U%08x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return `"` + strings.NewReplacer("${", "$${", "%{", "%%{").Replace(b.String()) + `"`
}
