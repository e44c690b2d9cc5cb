package bench

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/pflag"
)

// needBrowsers returns an error that names what is missing on this machine for running browsers with the scripts in a folder.
func needBrowsers(web string) error {
	if _, err := exec.LookPath("node"); err != nil {
		return errors.New("browsers are controlled by Node: install nodejs")
	}
	shell, _ := exec.LookPath("/usr/bin/chromium-headless-shell") // as web/e2e/chromium.mjs
	chromium := cmp.Or(os.Getenv("CHROMIUM"), shell, "/usr/bin/chromium")
	if _, err := exec.LookPath(chromium); err != nil {
		return fmt.Errorf("no Chromium at %s: install it, or set CHROMIUM to its path", chromium)
	}
	if _, err := os.Stat(filepath.Join(web, "e2e")); err != nil {
		return fmt.Errorf("no browser scripts in %q: run this in Meridian's source directory, or use --web", web)
	}
	if _, err := os.Stat(filepath.Join(web, "node_modules", "livekit-client")); err != nil {
		return fmt.Errorf("the packages of %q are missing: run 'npm ci' there", web)
	}
	return nil
}

// addWebFlag defines --web.
func addWebFlag(fl *pflag.FlagSet, web *string) {
	fl.StringVar(web, "web", "web", "directory with the browser scripts and their packages")
}

// browserCommand returns the command that runs a script of web/e2e.
func browserCommand(web, script string) []string {
	return []string{"node", filepath.Join(web, "e2e", script)}
}
