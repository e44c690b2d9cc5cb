package store

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// Search asks for the people whom a user may find by a name.
type Search struct {
	User      string   `json:"user"`
	Words     []string `json:"words"`               // from user.Words
	Directory bool     `json:"directory,omitempty"` // also finds strangers, unless they show their presence to nobody
	Members   bool     `json:"members,omitempty"`   // also finds the members who are listed
}

// Found is the result of a Search: first those whom the user knows, and then the others.
type Found struct {
	Users []Named `json:"users"`
}

// Named is a user who was found.
type Named struct {
	User string `json:"user"`
	Name string `json:"name"`
}

const (
	maxFound      = 20
	maxCandidates = 100  // of one query. Some of them may have blocked the user.
	maxUnindexed  = 2000 // Rows without words are compared in Go, until the next sweep has written them.
	searchedCalls = 1000 // Those who were in the user's latest calls are known.

	searchedMeetings = 100 // of those calls. Their records have to be decoded.
)

var likeText = strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`)

// search lets the database narrow the rows down, and decides about each in Go.
func (s *session) search(q *Search, out *Response) error {
	var own Response
	var known, projects []string
	s.users([]string{q.User}, &own)
	s.met(q.User, &known)
	s.Texts(&projects, `SELECT project FROM users WHERE project > '' ORDER BY project LIMIT 1`)
	if err := s.Send(); err != nil {
		return err
	}
	for _, u := range own.Users {
		known = append(known, u.Contacts...)
	}
	slices.Sort(known)
	known = slices.Compact(known)

	named, args := `words_of = name`, []any{s.ProjectColumn()}
	for _, w := range q.Words {
		named, args = named+` AND name_words LIKE ? ESCAPE '\'`, append(args, "% "+likeText.Replace(w)+"%")
	}
	ranks := map[Named]int{}
	consider := func(members bool, limit int, condition string, args ...any) {
		var id, name, settings string
		s.Each(`SELECT id, name, settings FROM users WHERE `+condition+` LIMIT ?`, slices.Concat(args, []any{limit}), []any{&id, &name, &settings}, func() error {
			u := user.New(s.Plain(id), name)
			if !u.HasName(q.Words) {
				return nil
			}
			err := json.Unmarshal([]byte(settings), &u.Settings)
			if rank, ok := q.rank(&u, known); ok || members && u.ID != q.User && u.ListedFor(q.User) {
				ranks[Named{u.ID, name}] = rank
			}
			return err
		})
	}
	if len(known) > 0 {
		consider(false, maxCandidates, projectFilter+` AND `+named+` AND id IN `+sqldb.List(len(known)), slices.Concat(args, s.AllStored(known))...)
	}
	open := `settings LIKE '%"visible_to":"everyone"%'`
	if q.Directory {
		open = `settings NOT LIKE '%"visible_to":"nobody"%'`
	}
	inProject := `project = ?`
	if len(projects) == 0 { // All users are of the default project, and reading the table is faster than going through an index.
		inProject = projectFilter
	}
	consider(false, maxCandidates, inProject+` AND `+named+` AND (`+open+` OR settings LIKE ? ESCAPE '\')`,
		append(args, `%"contacts":[%`+likeText.Replace(sqldb.Encode(q.User))+`%"blocked":%`)...)
	if q.Members {
		consider(true, maxCandidates, inProject+` AND `+named+` AND settings NOT LIKE '%"unlisted":true%' AND `+isMember, args...)
	}
	if s.Project == mesh.DefaultProject { // Earlier releases write no other.
		consider(false, maxUnindexed, `words_of <> name AND `+projectFilter, s.ProjectColumn())
	}
	if err := s.Send(); err != nil {
		return err
	}

	all := make([]Named, 0, len(ranks))
	for n := range ranks {
		all = append(all, n)
	}
	slices.SortFunc(all, func(a, b Named) int {
		return cmp.Or(cmp.Compare(ranks[a], ranks[b]), cmp.Compare(a.Name, b.Name), cmp.Compare(a.User, b.User))
	})
	out.Found = &Found{all[:min(len(all), maxFound)]}
	return nil
}

// met appends the people of a user's latest calls. Somebody who came by a link and was not admitted has met nobody there, and nobody has met them.
func (s *session) met(id string, all *[]string) {
	const (
		latest  = `(SELECT call_id FROM call_users WHERE user_id = ? AND project = ? ORDER BY call_id DESC LIMIT ?) u JOIN calls c ON c.id = u.call_id`
		meeting = `'%"meeting":true%'`
	)
	s.IDs(all, `SELECT DISTINCT o.user_id FROM `+latest+` JOIN call_users o ON o.call_id = c.id WHERE c.record NOT LIKE `+meeting+` LIMIT ?`,
		s.Stored(id), s.ProjectColumn(), searchedCalls, 4*searchedCalls)
	var record string
	s.Each(`SELECT c.record FROM `+latest+` WHERE c.record LIKE `+meeting+` ORDER BY c.id DESC LIMIT ?`,
		[]any{s.Stored(id), s.ProjectColumn(), searchedCalls, searchedMeetings}, []any{&record}, func() error {
			var r call.Record
			if err := json.Unmarshal([]byte(record), &r); err != nil {
				return err
			}
			if own := r.Of(id); own == nil || !own.Visible() {
				return nil
			}
			for n := range r.Invitations {
				if i := &r.Invitations[n]; i.User != "" && !i.Guest && i.Visible() && len(*all) < 8*searchedCalls {
					*all = append(*all, i.User)
				}
			}
			return nil
		})
}

// rank reports whether the search may find a user, and how early. known is sorted.
func (q *Search) rank(u *user.User, known []string) (rank int, ok bool) {
	switch _, knows := slices.BinarySearch(known, u.ID); {
	case u.ID == q.User || u.Blocks(q.User):
		return 0, false
	case knows:
		return 0, true
	case slices.Contains(u.Contacts, q.User):
		return 1, true
	}
	return 2, !u.Unlisted && (u.VisibleTo == user.Everyone || q.Directory && u.VisibleTo != user.Nobody)
}

// withoutWords appends some of the users whose words a node of an earlier release has not written. Their IDs are as they are stored.
func (s *session) withoutWords(all *[]Named) {
	var one Named
	s.Each(`SELECT id, name FROM users WHERE words_of <> name LIMIT ?`, []any{sqldb.RowsPerTransaction}, []any{&one.User, &one.Name}, func() error {
		*all = append(*all, one)
		return nil
	})
}

// setWords writes the words of a user's name, unless the name has changed meanwhile. The ID is as it is stored.
func (s *session) setWords(n Named) {
	s.Exec(`UPDATE users SET name_words = ?, words_of = name WHERE id = ? AND name = ?`, " "+strings.Join(user.NameWords(n.Name), " "), n.User, n.Name)
}
