package geo

import (
	"bytes"
	"compress/gzip"
	_ "embed" // the database of edge.mmdb.gz
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/oschwald/geoip2-golang/v2"
	"github.com/oschwald/maxminddb-golang/v2"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Attribution must be shown with results of the embedded database (CC BY 4.0).
const Attribution = "IP geolocation by DB-IP (https://db-ip.com), CC BY 4.0"

// maxFileSize limits the memory used by a database. GeoIP2 Enterprise has about 400 MB.
const maxFileSize = 1 << 30

// checked is the number of addresses looked up by Check, which takes a few milliseconds.
const checked = 4096

// ErrDatabase is wrapped by all errors of Open.
var ErrDatabase = errors.New("GeoIP database")

//go:embed edge.mmdb.gz
var embedded []byte

var unpackEmbedded = sync.OnceValues(func() ([]byte, error) {
	gz, err := gzip.NewReader(bytes.NewReader(embedded))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(gz)
})

// Database returns the locations of IP addresses. It is immutable and safe for concurrent use.
type Database struct {
	reader *geoip2.Reader
	fields *maxminddb.Reader // reads the same bytes, and decodes only the fields of a record
	path   string            // empty for the embedded database
}

// Open reads the database at path: a City database in MaxMind's format (GeoIP2-City, GeoLite2-City, DBIP-City-Lite or an Enterprise
// one). An empty path selects the embedded database. Errors wrap ErrDatabase, name the file and say what to do.
func Open(path string) (*Database, error) {
	if path == "" {
		data, err := unpackEmbedded()
		if err != nil {
			return nil, fmt.Errorf("%w: the embedded database is damaged, build the program again: %w", ErrDatabase, err)
		}
		return open(data, "")
	}
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w: give the path of a City database, or leave it empty for the embedded one", ErrDatabase, err)
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%w: %s is not a file: give the path of the .mmdb file itself", ErrDatabase, path)
	case info.Size() > maxFileSize:
		return nil, fmt.Errorf("%w: %s has %d bytes, more than the maximum of %d: check that it is the right file", ErrDatabase, path, info.Size(), maxFileSize)
	}
	data, err := os.ReadFile(path) // #nosec G304 -- the operator names it
	if err != nil {
		return nil, fmt.Errorf("%w: %w: check that the node's user may read it", ErrDatabase, err)
	}
	return open(data, path)
}

func open(data []byte, path string) (*Database, error) {
	reader, err := geoip2.OpenBytes(data)
	if unknown, ok := errors.AsType[geoip2.UnknownDatabaseTypeError](err); ok {
		return nil, wrongType(path, unknown.DatabaseType)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s is damaged or not an .mmdb file (compressed archives must be unpacked): download it again: %w", ErrDatabase, path, err)
	}
	if t := reader.Metadata().DatabaseType; !strings.Contains(t, "City") && !strings.Contains(t, "Enterprise") && !strings.Contains(t, "Location") {
		return nil, wrongType(path, t)
	}
	fields, err := maxminddb.OpenBytes(data)
	if err != nil {
		return nil, fmt.Errorf("%w: %s is damaged: download it again: %w", ErrDatabase, path, err)
	}
	return &Database{reader: reader, fields: fields, path: path}, nil
}

func wrongType(path, databaseType string) error {
	return fmt.Errorf("%w: %s is of type %q, which has no coordinates: use a City database (GeoLite2-City, GeoIP2-City, DBIP-City-Lite)",
		ErrDatabase, path, databaseType)
}

// Lookup returns the location of addr. It returns false for addresses outside the public Internet, for unknown ones, and for
// records that have no coordinates or cannot be read.
func (d *Database) Lookup(addr netip.Addr) (Place, bool) {
	p, _, ok := d.Locate(addr)
	return p, ok
}

// record has the fields of a database's record that are used.
type record struct {
	City struct {
		Names struct {
			English string `maxminddb:"en"`
		} `maxminddb:"names"`
	} `maxminddb:"city"`
	Country struct {
		ISOCode string `maxminddb:"iso_code"`
	} `maxminddb:"country"`
	Location struct {
		Latitude  *float64 `maxminddb:"latitude"`
		Longitude *float64 `maxminddb:"longitude"`
	} `maxminddb:"location"`
	Traits struct {
		AS uint32 `maxminddb:"autonomous_system_number"`
	} `maxminddb:"traits"`
}

// Locate is Lookup that also returns the number of the address's autonomous system. That is 0 unless the database has it, as the
// Enterprise ones do.
func (d *Database) Locate(addr netip.Addr) (_ Place, as uint32, ok bool) {
	addr, public := publicAddr(addr)
	if !public {
		return Place{}, 0, false
	}
	var r record
	if err := d.fields.Lookup(addr).Decode(&r); err != nil || r.Location.Latitude == nil || r.Location.Longitude == nil {
		return Place{}, 0, false
	}
	p := Place{Latitude: *r.Location.Latitude, Longitude: *r.Location.Longitude, Country: r.Country.ISOCode, City: r.City.Names.English}
	// negated, so that NaN fails too
	if !(math.Abs(p.Latitude) <= 90 && math.Abs(p.Longitude) <= 180) || len(p.Country) > 2 {
		return Place{}, 0, false
	}
	return p, r.Traits.AS, true
}

// Check looks up addresses across the whole address space. It returns an error, wrapping ErrDatabase, for damage that Open does not
// notice.
func (d *Database) Check() error {
	for i := range uint32(checked) {
		addr := netip.AddrFrom4([4]byte{byte(1 + i%223), byte(i * 167), byte(i * 59), byte(i)})
		if _, err := d.reader.City(addr); err != nil {
			return fmt.Errorf("%w: %s is damaged: download it again: %w", ErrDatabase, d.path, err)
		}
	}
	return nil
}

// Embedded reports whether this is the embedded database, whose results need Attribution.
func (d *Database) Embedded() bool { return d.path == "" }

// Built returns when the data was compiled.
func (d *Database) Built() time.Time { return d.reader.Metadata().BuildTime().UTC() }

// Type returns the type of the database as stated in the file, such as "GeoLite2-City".
func (d *Database) Type() string { return d.reader.Metadata().DatabaseType }

var sharedSpace = netip.MustParsePrefix("100.64.0.0/10") // RFC 6598, behind a carrier's NAT

// publicAddr returns the address to look up, and whether it belongs to the public Internet.
func publicAddr(addr netip.Addr) (netip.Addr, bool) {
	addr = mesh.PlainAddr(addr)
	return addr, addr.IsGlobalUnicast() && !addr.IsPrivate() && !sharedSpace.Contains(addr)
}
