package api

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	backupRoute = "/v1/backup"
	// backupTokenHeader has an access token. A backup has all users and recordings, which the admin token alone does not open.
	backupTokenHeader = "Meridian-Access-Token"
	// backupErrorTrailer says why an archive has broken off.
	backupErrorTrailer = "Meridian-Error"

	backupTimeout = 48 * time.Hour
	// backupStall is how long a client may take nothing. It holds a snapshot of the database meanwhile.
	backupStall = 5 * time.Minute
)

// Backups describes the scheduled backups of the mesh.
type Backups struct {
	Scheduled bool      `json:"scheduled"`
	OnNodes   bool      `json:"on_nodes,omitempty"`    // no storage is named, so they are only on the fixed nodes
	Succeeded time.Time `json:"last_success,omitzero"` // when the latest complete one began
}

func auditBackup(*http.Request) (action, object, change string) { return audit.MeshBackup, "mesh", "" }

// backup streams an archive of all that the mesh stores. ?recordings=false leaves their files out.
func (a *API) backup(w http.ResponseWriter, r *http.Request) {
	if c, err := a.verify(r.Header.Get(backupTokenHeader)); err != nil || c.Project != mesh.DefaultProject || !c.Grant.RoomCreate || !c.Grant.RoomList || !c.Grant.RoomRecord {
		httpapi.JSON.Write(w, httpapi.New(http.StatusUnauthorized, "a backup needs an access token beside the admin token", "send one of the project default with roomCreate, roomList and roomRecord as Meridian-Access-Token"))
		return
	}
	recordings := true
	if text := r.URL.Query().Get("recordings"); text != "" {
		var err error
		if recordings, err = strconv.ParseBool(text); err != nil {
			httpapi.JSON.Write(w, httpapi.New(http.StatusBadRequest, "recordings is neither true nor false", "leave it out, or write recordings=false"))
			return
		}
	}
	w.Header().Set("Content-Type", "application/x-tar")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would keep the archive on its disk.
	w.Header().Set("Trailer", backupErrorTrailer)
	out := patientWriter{w, http.NewResponseController(w)}
	if err := a.deps.Backup(r.Context(), out, !recordings); err != nil {
		a.log.Warn("backup broken off", "err", err)
		w.Header().Set(backupErrorTrailer, strings.Join(strings.Fields(err.Error()), " "))
	}
}

// patientWriter sends at once, and gives each write backupStall.
type patientWriter struct {
	to      http.ResponseWriter
	control *http.ResponseController
}

func (w patientWriter) Write(p []byte) (int, error) {
	_ = w.control.SetWriteDeadline(time.Now().Add(backupStall)) // Without deadlines, backupTimeout holds.
	n, err := w.to.Write(p)
	_ = w.control.Flush() // The next write fails too.
	_ = w.control.SetWriteDeadline(time.Time{})
	return n, err
}
