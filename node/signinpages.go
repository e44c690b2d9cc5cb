package node

import (
	"io/fs"
	"net/http"
	"net/url"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/web"
)

// redirectedToSignIn leads an invitation's link to the web app or the console, if its configured URL has a path that no proxy takes away.
// Browsers keep the fragment, which has the code.
func (p *process) redirectedToSignIn(w http.ResponseWriter, r *http.Request) bool {
	name := strings.Trim(r.URL.Path, "/")
	if _, err := fs.Stat(web.FS(), name); err == nil || name == "" || r.URL.Path == "/console" {
		return false
	}
	app := p.cfg.Auth.Passkeys.URL
	if id, err := mesh.ParseProject(r.URL.Query().Get("project")); err == nil && id != mesh.DefaultProject {
		app = p.projects.Current().Of(id).Settings.Passkeys.URL
	}
	for page, configured := range map[string]string{"/": app, "/console": p.cfg.consoleURL()} {
		if u, err := url.Parse(configured); err == nil && strings.Trim(u.Path, "/") == name {
			w.Header().Set("Cache-Control", "no-store")
			http.Redirect(w, r, (&url.URL{Path: page, RawQuery: r.URL.RawQuery}).String(), http.StatusFound)
			return true
		}
	}
	return false
}
