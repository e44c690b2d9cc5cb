package test

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
)

type object = map[string]any

// user creates a user, and returns a token.
func (m *limitMesh) user(id string) string {
	jwt := m.shop.sign(m.t, token.Claims{Identity: mesh.Identity(id)})
	m.must(m.here, jwt, "PUT /v1/users/me", "")
	return jwt
}

func (m *limitMesh) users(n int) []string {
	ids := numbered("person-", n)
	for _, id := range ids {
		m.user(id)
	}
	return ids
}

func (m *limitMesh) backend() string {
	return m.shop.sign(m.t, token.Claims{Grant: token.Grant{RoomCreate: true, RoomRecord: true, IngressAdmin: true}})
}

// opensInbox reports whether a device gets an inbox that stays open.
func (m *limitMesh) opensInbox(jwt, device string) bool {
	ws, _, err := websocket.Dial(m.t.Context(), m.there.url+"/v1/inbox?device="+device+"&access_token="+jwt, nil)
	if err != nil {
		return false
	}
	defer func() { _ = ws.CloseNow() }()
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		for err == nil {
			_, _, err = ws.Read(m.t.Context())
		}
	}()
	select {
	case <-closed:
		return false
	case <-time.After(2 * time.Second):
		return true
	}
}

type meetingLink struct{ ID, Code string }

// meeting starts a meeting, and returns its host's token, its link and its ID.
func (m *limitMesh) meeting(admission string) (host string, link meetingLink, id string) {
	host = m.user("host")
	require.NoError(m.t, m.call(m.here, host, "POST /v1/links", object{"admission": admission}, &link))
	var c callAnswer
	require.NoError(m.t, m.call(m.here, host, "POST /v1/meeting/join", object{"link": link.Code, "device": "phone"}, &c))
	return host, link, c.ID
}

// visitors lets guests come to a meeting, until they are removed.
func visitors(admission string, there int) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		host, link, id := m.meeting(admission)
		guests := map[int]string{}
		return limitTrial{
			add: func(i int) error {
				var a struct{ Guest string }
				err := m.call(m.here, "", "POST /v1/meeting/join", object{"link": link.Code, "name": "Gus", "device": "phone"}, &a)
				guests[i] = a.Guest
				return err
			},
			end: func(i int) {
				m.must(m.here, host, "POST /v1/calls/"+id+"/remove", object{"users": []string{guests[i]}})
			},
			works: m.shows(host, "GET /v1/calls/"+id, nil, `"Gus"`, there),
		}
	}
}

// linkWith makes a link to a meeting with a field of some size.
func linkWith(field string, value func(m *limitMesh, n int) any, text string, times int) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		alice := m.user("alice")
		return limitTrial{
			size:  func(n int) error { return m.call(m.here, alice, "POST /v1/links", object{field: value(m, n)}, nil) },
			works: m.shows(alice, "GET /v1/links", nil, text, times),
		}
	}
}

// linksIntoACall has two hosts make links into their meeting, which has one already. The first of them expires.
func linksIntoACall(m *limitMesh) limitTrial {
	host, link, id := m.meeting("users")
	bob := m.user("bob")
	m.must(m.there, bob, "POST /v1/meeting/join", object{"link": link.Code, "device": "phone"})
	m.must(m.here, host, "POST /v1/calls/"+id+"/promote", object{"users": []string{"bob"}})
	m.enterCall(host, id)
	m.enterCall(bob, id)
	var latest meetingLink
	return limitTrial{
		add: func(i int) error {
			terms := object{"call": id}
			if i == 0 {
				terms["expires_in_s"] = 60
			}
			return m.call(m.here, []string{host, bob}[i%2], "POST /v1/links", terms, &latest)
		},
		end: func(int) { time.Sleep(time.Minute) },
		works: func() {
			m.must(m.there, "", "POST /v1/meeting/join", object{"link": latest.Code, "name": "Gus", "device": "phone"})
		},
	}
}

// enterCall connects a user who has joined a call, who would otherwise drop out.
func (m *limitMesh) enterCall(jwt, id string) {
	var c callAnswer
	require.NoError(m.t, m.call(m.here, jwt, "POST /v1/calls/"+id+"/accept", object{"device": "phone"}, &c))
	require.NoError(m.t, m.here.connect(m.t, c.Token))
}

// listInSteps adds 100 users at a time to a list of alice's.
func listInSteps(list string) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		alice := m.user("alice")
		edit := func(verb string, i int) error {
			ids := numbered(fmt.Sprint(filler(240), i, "-"), 100)
			return m.call(m.here, alice, "PUT /v1/users/me", object{list: object{verb: ids}}, nil)
		}
		return limitTrial{
			add:   func(i int) error { return edit("add", i) },
			end:   func(i int) { require.NoError(m.t, edit("remove", i)) },
			works: m.shows(alice, "GET /v1/users/me", nil, filler(240), 1000),
		}
	}
}

func inboxesOfAUser(m *limitMesh) limitTrial {
	alice, bob := m.user("alice"), m.user("bob")
	var inboxes []*websocket.Conn
	return limitTrial{
		add: func(i int) error {
			ws, err := dialWithCause(m.t, fmt.Sprint(m.here.url, "/v1/inbox?access_token=", bob, "&device=d", i%20), nil)
			if err == nil {
				inboxes = append(inboxes, ws)
			}
			return err
		},
		end: func(i int) {
			_ = inboxes[i].CloseNow()
			time.Sleep(time.Second)
		},
		works: func() {
			var c callAnswer
			require.NoError(m.t, m.call(m.there, alice, "POST /v1/calls", object{"to": []string{"bob"}}, &c))
			for _, ws := range inboxes[:32] {
				for event := []byte(nil); !bytes.Contains(event, []byte(c.ID)); {
					ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Second)
					_, next, err := ws.Read(ctx)
					cancel()
					require.NoError(m.t, err, "the ring")
					event = next
				}
			}
			m.must(m.there, alice, "POST /v1/calls/"+c.ID+"/leave", nil)
		},
	}
}

// epochOfAKey sets the key of a meeting with only its host in it, some epochs ahead.
func epochOfAKey(m *limitMesh) limitTrial {
	private, err := ecdh.P256().GenerateKey(rand.Reader)
	require.NoError(m.t, err)
	host, public := m.user("host"), base64.RawURLEncoding.EncodeToString(private.PublicKey().Bytes())
	var link meetingLink
	var c callAnswer
	require.NoError(m.t, m.call(m.here, host, "POST /v1/links", "", &link))
	visit := object{"link": link.Code, "device": "phone", "public_key": public}
	require.NoError(m.t, m.call(m.here, host, "POST /v1/meeting/join", visit, &c))
	epoch := 0
	return limitTrial{
		size: func(n int) error {
			epoch += n
			key := object{"epoch": epoch, "sealed": []object{{"user": "host", "public_key": public, "sealed": "AAAA"}}}
			return m.call(m.here, host, "PUT /v1/calls/"+c.ID+"/key", key, nil)
		},
		works: m.shows(host, "GET /v1/calls/"+c.ID, nil, `"epoch":1024`, 1),
	}
}

// photoOf sets a photo that draw makes.
func photoOf(draw func(to *bytes.Buffer, n int) error) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		alice := m.user("alice")
		return limitTrial{
			size: func(n int) error {
				var photo bytes.Buffer
				require.NoError(m.t, draw(&photo, n))
				return m.call(m.here, alice, "PUT /v1/users/me/photo", photo.Bytes(), nil)
			},
			works: func() { m.must(m.there, alice, "GET /v1/users/me/photo", nil) },
		}
	}
}

func megapixels(n int) image.Image { return image.NewGray(image.Rect(0, 0, 5000, 200*n)) }

// outwaitSignIns keeps an account below its rate of sign-ins.
func outwaitSignIns(i int) {
	if i == 12 {
		time.Sleep(6*time.Minute + time.Second)
	}
}

const aYear = 365 * 24 * 3600

var _ = stateLimits(
	statedLimit{
		page: "apps/calls.md", says: "Users in a call | 100", max: 100, cause: "100|99",
		start: func(m *limitMesh) limitTrial {
			alice, others := m.user("alice"), m.users(100)
			return limitTrial{
				size:  func(n int) error { return m.call(m.here, alice, "POST /v1/calls", object{"to": others[:n-1]}, nil) },
				works: m.shows(m.user("person-98"), "GET /v1/calls?live=true", nil, `"from":"alice"`, 1),
			}
		},
	},
	statedLimit{
		page: "apps/calls.md", says: "Users that one user may ring in a minute | 120", max: 2, cause: "120|rings_per_minute",
		start: func(m *limitMesh) limitTrial {
			alice, others := m.user("alice"), m.users(240)
			return limitTrial{
				add: func(i int) error {
					return m.call(m.here, alice, "POST /v1/calls", object{"to": others[60*i : 60*i+60]}, nil)
				},
				end:   func(int) { time.Sleep(time.Minute) },
				works: m.shows(alice, "GET /v1/calls", nil, `"from":"alice"`, 2),
			}
		},
	},
	statedLimit{
		page: "apps/calls.md", says: "Devices of a user | 20", max: 20,
		start: func(m *limitMesh) limitTrial {
			bob, backend := m.user("bob"), m.backend()
			time.Sleep(2 * time.Second)
			signOut := func(device string) error {
				err := m.call(m.here, backend, "DELETE /v1/devices/"+device+"?user=bob", nil, nil)
				require.ErrorContains(m.t, err, "signed out all the same")
				return nil
			}
			return limitTrial{
				add: func(i int) error { return signOut(fmt.Sprint("device-", i)) },
				works: func() {
					require.False(m.t, m.opensInbox(bob, "device-0"), "a device that was signed out")
					require.True(m.t, m.opensInbox(m.user("bob"), "laptop"))
				},
			}
		},
	},
	statedLimit{
		page: "apps/calls.md", says: "Metadata of a call | 2,048 bytes", max: 2048, cause: "metadata.*2,?048",
		start: func(m *limitMesh) limitTrial {
			alice, bob := m.user("alice"), m.user("bob")
			return limitTrial{
				size: func(n int) error {
					return m.call(m.here, alice, "POST /v1/calls", object{"to": []string{"bob"}, "metadata": strings.Repeat("m", n)}, nil)
				},
				works: m.shows(bob, "GET /v1/calls?live=true", nil, strings.Repeat("m", 2048), 1),
			}
		},
	},
	statedLimit{
		page: "apps/calls.md", says: "Contacts of a user, and blocked users | 1,000 each", max: 1000, cause: "1,?000",
		start: func(m *limitMesh) limitTrial {
			alice, longest := m.user("alice"), strings.Repeat("c", 250)
			return limitTrial{
				size: func(n int) error {
					return m.call(m.here, alice, "PUT /v1/users/me", object{"contacts": numbered(longest, n)}, nil)
				},
				works: m.shows(alice, "GET /v1/presence", nil, longest, 1000),
			}
		},
	},
	statedLimit{
		page: "apps/calls.md", says: "Length of a user's or a device's ID | 255 bytes", max: 255, cause: "255",
		start: func(m *limitMesh) limitTrial {
			alice, longest := m.user("alice"), strings.Repeat("i", 255)
			return limitTrial{
				size: func(n int) error {
					jwt := m.shop.sign(m.t, token.Claims{Identity: mesh.Identity(strings.Repeat("i", n))})
					return m.call(m.here, jwt, "PUT /v1/users/me", "", nil)
				},
				works: func() {
					var c callAnswer
					require.NoError(m.t, m.call(m.here, alice, "POST /v1/calls", object{"to": []string{longest}}, &c))
					answer := object{"device": longest, "prepared": true}
					require.NoError(m.t, m.call(m.there, m.user(longest), "POST /v1/calls/"+c.ID+"/accept", answer, &c))
					m.there.signalAs(m.t, c.Token)
					m.must(m.here, alice, "POST /v1/calls/"+c.ID+"/leave", nil)
					time.Sleep(time.Second)
				},
			}
		},
	},
	statedLimit{
		page: "apps/calls.md", says: "Length of a leg's ID | 64 bytes", max: 64, cause: "leg.*64",
		start: func(m *limitMesh) limitTrial {
			alice, _ := m.user("alice"), m.user("bob")
			return limitTrial{
				size: func(n int) error {
					call := object{"to": []string{"bob"}, "device": "phone", "leg": strings.Repeat("l", n)}
					return m.call(m.here, alice, "POST /v1/calls", call, nil)
				},
				works: m.shows(alice, "GET /v1/calls?live=true", nil, strings.Repeat("l", 64), 1),
			}
		},
	},
	statedLimit{
		page: "apps/meetings.md", says: "Links of a user, and links into a call | 100", max: 100, cause: "100",
		start: func(m *limitMesh) limitTrial {
			alice, links := m.user("alice"), map[int]*meetingLink{}
			return limitTrial{
				add: func(i int) error {
					links[i] = new(meetingLink)
					return m.call(m.here, alice, "POST /v1/links", "", links[i])
				},
				end:   func(i int) { m.must(m.there, alice, "DELETE /v1/links/"+links[i].ID, nil) },
				works: m.shows(alice, "GET /v1/links", nil, `"code"`, 100),
			}
		},
	},
	statedLimit{
		page: "apps/meetings.md", says: "Links of a user, and links into a call", max: 100, cause: "100",
		start: func(m *limitMesh) limitTrial {
			alice := m.user("alice")
			return limitTrial{
				add:   func(int) error { return m.call(m.here, alice, "POST /v1/links", object{"expires_in_s": 60}, nil) },
				end:   func(int) { time.Sleep(61 * time.Second) },
				works: m.shows(alice, "GET /v1/links", nil, `"code"`, 100),
			}
		},
	},
	statedLimit{page: "apps/meetings.md", says: "links into a call", max: 99, cause: "100", start: linksIntoACall},
	statedLimit{page: "apps/calls.md", says: "Contacts of a user", max: 10, cause: "1000", start: listInSteps("contacts")},
	statedLimit{page: "apps/calls.md", says: "blocked users", max: 10, cause: "1000", start: listInSteps("blocked")},
	statedLimit{page: errorsPage, says: "has 32 inboxes open", max: 32, cause: "32 inboxes", start: inboxesOfAUser},
	statedLimit{page: "apps/encryption.md", says: "more than 1024 ahead", max: 1024, cause: "1024", start: epochOfAKey},
	statedLimit{
		page: errorsPage, says: "The body has more than 512 KiB", max: 512 << 10, cause: "512 KiB|524288",
		start: func(m *limitMesh) limitTrial {
			alice := m.user("alice")
			return limitTrial{
				size:  func(n int) error { return m.call(m.here, alice, "POST /v1/links", spaced("{}", n), nil) },
				works: m.shows(alice, "GET /v1/links", nil, `"code"`, 1),
			}
		},
	},
	statedLimit{
		page: "apps/calls.md", says: "while three calls are ringing", max: 3, cause: `"busy"`,
		start: func(m *limitMesh) limitTrial {
			bob, calls := m.user("bob"), map[int]*callAnswer{}
			caller := func(i int) string { return m.user(fmt.Sprint("caller", i)) }
			return limitTrial{
				add: func(i int) error {
					answer := m.must(m.here, caller(i), "POST /v1/calls", object{"to": []string{"bob"}})
					if strings.Contains(answer, `"busy"`) {
						return errors.New(answer)
					}
					calls[i] = new(callAnswer)
					return json.Unmarshal([]byte(answer), calls[i])
				},
				end: func(i int) {
					m.must(m.there, caller(i), "POST /v1/calls/"+calls[i].ID+"/leave", nil)
					time.Sleep(time.Second)
				},
				works: m.shows(bob, "GET /v1/calls?live=true", nil, `"from":"caller`, 3),
			}
		},
	},
	statedLimit{
		page: "apps/meetings.md", says: "a name is truncated to 256 bytes", max: 128, cause: "name.*128",
		start: func(m *limitMesh) limitTrial {
			host, link, id := m.meeting("anybody")
			return limitTrial{
				size: func(n int) error {
					var c callAnswer
					visit := object{"link": link.Code, "name": strings.Repeat("語", n), "device": "phone"}
					err := m.call(m.here, "", "POST /v1/meeting/join", visit, &c)
					if err == nil {
						m.there.signalAs(m.t, c.Token)
					}
					return err
				},
				works: m.shows(host, "GET /v1/calls/"+id, nil, "語", 256/len("語")),
			}
		},
	},
	statedLimit{
		page: "apps/meetings.md", says: "Co-hosts of a link | 50", max: 50, cause: "50",
		start: linkWith("hosts", func(m *limitMesh, n int) any { return m.users(n) }, "person-", 50),
	},
	statedLimit{
		page: "apps/meetings.md", says: "Link lifetime | a year", max: aYear, cause: "year|expires_in_s",
		start: linkWith("expires_in_s", func(_ *limitMesh, n int) any { return n }, `"code"`, 1),
	},
	statedLimit{
		page: "apps/meetings.md", says: "A title, or a guest's name | 128 characters", max: 128, cause: "128",
		start: linkWith("title", func(_ *limitMesh, n int) any { return strings.Repeat("語", n) }, "語", 128),
	},
	statedLimit{
		page: "apps/meetings.md", says: "People in a meeting | 100", max: 99, cause: "100",
		start: visitors("anybody", 99),
	},
	statedLimit{
		page: "apps/meetings.md", says: "People in the waiting room | 50", max: 50, cause: "waiting room is full",
		start: visitors("hosts", 50),
	},
	statedLimit{
		page: "apps/accounts.md", says: "at most 20 passkeys", max: 19, cause: "20",
		start: func(m *limitMesh) limitTrial {
			first := m.here.inviteMember(m.t, "shop", `{"name":"Alice"}`, "phone")
			var view struct{ Passkeys []struct{ ID string } }
			return limitTrial{
				add: func(i int) error {
					outwaitSignIns(i)
					var link account.Link
					if err := m.call(m.here, first.Token, "POST /v1/account/links", nil, &link); err != nil {
						return err
					}
					_, code, _ := strings.Cut(link.URL, "#invite=")
					var opened passkeyOptions
					if err := m.call(m.here, "", "POST /v1/sign-in/invitation?project=shop", object{"code": code}, &opened); err != nil {
						return err
					}
					_, made := testpasskey.Create(passkeysPage, opened.Options)
					body := object{"code": code, "credential": made, "device": "laptop"}
					return m.call(m.here, "", "POST /v1/sign-in/register?project=shop", body, nil)
				},
				end: func(int) { m.must(m.here, first.Token, "DELETE /v1/account/passkeys/"+view.Passkeys[10].ID, nil) },
				works: func() {
					require.NoError(m.t, m.call(m.there, first.Token, "GET /v1/account", nil, &view))
					require.Len(m.t, view.Passkeys, 20)
				},
			}
		},
	},
	statedLimit{
		page: "apps/accounts.md", says: "and 20 devices. One more device signs out the one that was idle the longest", max: 20,
		start: func(m *limitMesh) limitTrial {
			first := m.here.inviteMember(m.t, "shop", `{"name":"Alice"}`, "phone")
			var latest account.Tokens
			return limitTrial{
				add: func(i int) error {
					outwaitSignIns(i)
					first.Device = fmt.Sprint("device-", i)
					return m.call(m.here, "", "POST /v1/sign-in/passkey?project=shop", first.proof(m.t, m.here, "shop"), &latest)
				},
				works: func() {
					m.shows(latest.Token, "GET /v1/account", nil, `"device-`, 20)()
					require.ErrorContains(m.t, m.call(m.there, first.Token, "GET /v1/account", nil, nil), "signed_out")
				},
			}
		},
	},
	statedLimit{
		page: "apps/accounts.md", says: "image of at most 16 MiB", max: 16 << 20, cause: "16 MiB",
		start: photoOf(func(to *bytes.Buffer, n int) error {
			err := png.Encode(to, megapixels(1))
			to.Write(make([]byte, n-to.Len()))
			return err
		}),
	},
	statedLimit{
		page: "apps/accounts.md", says: "A JPEG may have 52 megapixels", max: 52, cause: "pixels",
		start: photoOf(func(to *bytes.Buffer, n int) error { return jpeg.Encode(to, megapixels(n), nil) }),
	},
	statedLimit{
		page: "apps/accounts.md", says: "the others 17", max: 17, cause: "pixels",
		start: photoOf(func(to *bytes.Buffer, n int) error { return png.Encode(to, megapixels(n)) }),
	},
)
