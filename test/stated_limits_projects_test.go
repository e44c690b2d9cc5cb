package test

import (
	"fmt"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	createIngress = "POST /twirp/livekit.Ingress/CreateIngress"
	listIngress   = "POST /twirp/livekit.Ingress/ListIngress"
)

// broadcastWith makes a link to watch with a field of some size.
func broadcastWith(field string, value func(n int) any, text string, times int) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		host := m.shop.hostOf(m.t, "stage")
		return limitTrial{
			size:  func(n int) error { return m.call(m.here, host, "POST /v1/broadcasts", object{field: value(n)}, nil) },
			works: m.shows(host, "GET /v1/broadcasts", nil, text, times),
		}
	}
}

// broadcastsIn makes links to watch, each in the room that has its number.
func broadcastsIn(room func(i int) string) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		host, first := m.shop.hostOf(m.t, room(0)), new(watchLink)
		return limitTrial{
			add: func(i int) error {
				if i == 0 {
					return m.call(m.here, host, "POST /v1/broadcasts", "{}", first)
				}
				return m.call(m.here, m.shop.hostOf(m.t, room(i)), "POST /v1/broadcasts", "{}", nil)
			},
			end:   func(int) { m.must(m.there, host, "DELETE /v1/broadcasts/"+first.ID, nil) },
			works: m.shows(host, "GET /v1/broadcasts", nil, `"code"`, 10),
		}
	}
}

// ingressesWith makes ingresses that have some metadata.
func ingressesWith(metadata, count int, tokenOf func(*limitMesh) string) func(*limitMesh) limitTrial {
	return func(m *limitMesh) limitTrial {
		backend, ids := tokenOf(m), map[int]string{}
		return limitTrial{
			add: func(i int) error {
				var made struct {
					ID string `json:"ingress_id"`
				}
				err := m.call(m.here, backend, createIngress, ingressOf(metadata), &made)
				ids[i] = made.ID
				return err
			},
			end: func(i int) {
				m.must(m.there, backend, "POST /twirp/livekit.Ingress/DeleteIngress", object{"ingress_id": ids[i]})
			},
			works: m.shows(backend, listIngress, "{}", `"stream_key"`, count),
		}
	}
}

func ingressOf(metadata int) object {
	return object{
		"input_type": "WHIP_INPUT", "room_name": "stage", "participant_identity": "studio",
		"participant_metadata": strings.Repeat("m", metadata),
	}
}

func justTheNumber(n int) any { return n }

var _ = stateLimits(
	statedLimit{
		page: "operations/projects.md", says: "An ID has up to 40 characters", max: 40, cause: "40",
		start: func(m *limitMesh) limitTrial {
			var made string
			return limitTrial{
				size: func(n int) error {
					return m.call(m.here, testAdminToken, "POST /v1/projects", object{"id": strings.Repeat("p", n)}, &made)
				},
				works: func() {
					app := applicationOf(m.t, mesh.Project(strings.Repeat("p", 40)), made)
					m.there.signalAs(m.t, app.tokenFor(m.t, strings.Repeat("r", 256), "alice"))
				},
			}
		},
	},
	statedLimit{
		page: "operations/projects.md", says: "A mesh has up to 256 projects", max: 254, cause: "256", // beside default and shop
		start: func(m *limitMesh) limitTrial {
			return limitTrial{
				add: func(i int) error {
					return m.call(m.here, testAdminToken, "POST /v1/projects", object{"id": fmt.Sprint("tenant-", i)}, nil)
				},
				end:   func(i int) { m.must(m.there, testAdminToken, fmt.Sprint("DELETE /v1/projects/tenant-", i), nil) },
				works: m.shows(testAdminToken, "GET /v1/projects", nil, `"id":"tenant-`, 254),
			}
		},
	},
	statedLimit{
		page: "operations/projects.md", says: "each with 32 keys", max: 31, cause: "32",
		start: func(m *limitMesh) limitTrial {
			var latest application
			return limitTrial{
				add: func(int) error {
					var made string
					err := m.call(m.here, testAdminToken, "POST /v1/projects/shop/keys", "{}", &made)
					if err == nil {
						latest = applicationOf(m.t, "shop", made)
					}
					return err
				},
				end:   func(int) { m.must(m.there, testAdminToken, "DELETE /v1/projects/shop/keys/"+m.shop.key, nil) },
				works: func() { require.Equal(m.t, "success", m.there.mayJoin(m.t, latest.tokenFor(m.t, "r", "alice"))) },
			}
		},
	},
	statedLimit{
		page: "operations/projects.md", says: "and 16 webhooks", max: 16, cause: "16",
		start: func(m *limitMesh) limitTrial {
			return limitTrial{
				size: func(n int) error {
					var hooks []object // No room opens, so none of them is called.
					for _, url := range numbered("https://hooks.example.org/", n) {
						hooks = append(hooks, object{"url": url})
					}
					return m.call(m.here, testAdminToken, "PATCH /v1/projects/shop", object{"settings": object{"webhooks": hooks}}, nil)
				},
				works: m.shows(testAdminToken, "GET /v1/projects/shop", nil, `"url":"https://hooks.example.org`, 16),
			}
		},
	},
	statedLimit{
		page: "operations/usage.md", says: "for up to 366 days", max: 366, cause: "366",
		start: func(m *limitMesh) limitTrial {
			days := func(n int) string {
				from, to := time.Now().Format(time.DateOnly), time.Now().AddDate(0, 0, n-1).Format(time.DateOnly)
				return "GET /v1/projects/shop/usage?from=" + from + "&to=" + to
			}
			return limitTrial{
				size:  func(n int) error { return m.call(m.here, testAdminToken, days(n), nil, nil) },
				works: func() { m.must(m.there, testAdminToken, days(366), nil) },
			}
		},
	},
	statedLimit{
		page: "apps/broadcasts.md", says: "One line of at most 200 characters", max: 200, cause: "title.*200",
		start: broadcastWith("title", func(n int) any { return strings.Repeat("語", n) }, "語", 200),
	},
	statedLimit{
		page: "apps/broadcasts.md", says: "0 to 100,000", max: 100_000, cause: "webrtc_viewers",
		start: broadcastWith("webrtc_viewers", justTheNumber, `"webrtc_viewers":100000`, 1),
	},
	statedLimit{
		page: "apps/broadcasts.md", says: "at most a year", max: aYear, cause: "expires_in_s",
		start: broadcastWith("expires_in_s", justTheNumber, `"code"`, 1),
	},
	statedLimit{
		page: "apps/broadcasts.md", says: "A room has at most 10 links", max: 10, cause: "10",
		start: broadcastsIn(func(int) string { return "stage" }),
	},
	statedLimit{
		page: "apps/broadcasts.md", says: "and a project 10,000", max: 10_000, cause: "10,?000", large: true,
		start: broadcastsIn(func(i int) string { return fmt.Sprint("stage-", i/10) }),
	},
	statedLimit{
		page: "apps/ingress.md", says: "other than `default` | 1,000", max: 1000, cause: "1,?000", large: true,
		start: ingressesWith(0, 1000, (*limitMesh).backend),
	},
	statedLimit{
		page: "apps/ingress.md", says: "about 370 KiB of metadata and URLs", max: 48, cause: "512 KiB",
		start: ingressesWith(8000, 48, (*limitMesh).backend),
	},
	statedLimit{
		page: "apps/ingress.md", says: "ingresses of a mesh | 6 MiB", max: 577, cause: "6 MiB", large: true,
		start: ingressesWith(8000, 577, func(m *limitMesh) string {
			return mintFor(m.t, "stage", token.Claims{Grant: token.Grant{IngressAdmin: true}})
		}),
	},
	statedLimit{
		page: "apps/ingress.md", says: "4096 pixels a side", max: 4096 / 2, cause: "4096", // Sides are even.
		start: func(m *limitMesh) limitTrial {
			return limitTrial{
				size: func(n int) error {
					ingress, layer := ingressOf(0), object{"quality": "HIGH", "width": 2 * n, "height": 2 * n}
					ingress["video"] = object{"options": object{"layers": []object{layer}}}
					return m.call(m.here, m.backend(), createIngress, ingress, nil)
				},
				works: m.shows(m.backend(), listIngress, "{}", `"width":4096`, 1),
			}
		},
	},
	statedLimit{
		page: "apps/ingress.md", says: "with its metadata and URL | 10 KiB", max: 9, cause: "10 KiB|10240",
		start: func(m *limitMesh) limitTrial {
			return limitTrial{ // The rest of the ingress takes a part of the last KiB.
				size:  func(n int) error { return m.call(m.here, m.backend(), createIngress, ingressOf(n<<10+512), nil) },
				works: m.shows(m.backend(), listIngress, "{}", `"stream_key"`, 1),
			}
		},
	},
)
