//go:build long

package tutorial

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testhosts"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// TestWebApp builds the app of the tutorial, and lets two people meet in it (testdata/meet.mjs). It leaves a screenshot in
// web/test-results, from which docs/images/tutorial-web-app.png is taken.
func TestWebApp(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "curl", "npm", "chromium")
	web, err := filepath.Abs(filepath.Join("..", "..", "web"))
	require.NoError(t, err)
	if _, err := os.Stat(filepath.Join(web, "node_modules", "playwright-core")); err != nil {
		t.Skip("needs Playwright: npm ci --prefix web")
	}
	meet, err := filepath.Abs(filepath.Join("testdata", "meet.mjs"))
	require.NoError(t, err)
	require.FileExists(t, meet)

	// The tutorial's ports are fixed, so it gets a network of its own. Chromium gathers no addresses without a default route.
	host := testhosts.New(t).Host("laptop", "eth0@lan 10.0.0.100/24")
	host.IP("route add default dev eth0")
	laptop := newMachine(t, host)
	laptop.env = append(laptop.env, "MEET="+meet, "SCREENSHOT="+filepath.Join(web, "test-results", "tutorial-web-app.png"))
	if browser := os.Getenv("CHROMIUM"); browser != "" {
		laptop.env = append(laptop.env, "CHROMIUM="+browser)
	}
	r := open(t, "tutorials/web-app.md", everySection)

	r.follow(laptop, "1. Start a mesh", "2. Install the libraries", "3. Write the backend", "4. Write the page")
	people := laptop.start(`node "$MEET" "$SCREENSHOT"`)
	people.await("5. Make a call", "alice sees and hears bob\nbob sees and hears alice")
	r.follow(laptop, "6. See the call in the mesh")
	people.interrupt()
	require.NoError(t, people.err)
	require.Contains(t, people.printed(), "bob has left, and alice sees only herself")
	r.interrupt("backend", "mesh")
}
