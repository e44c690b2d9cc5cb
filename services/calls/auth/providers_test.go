package auth

import (
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestProviderTokenFindsItsProject(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		p, table := newTestProvider(t), project.NewTable()
		a := NewForProjects(Config{OIDC: OIDCConfig{Issuer: p.url, ClientID: "meridian"}}, keys, table)
		use := func(clients map[mesh.Project]string) {
			var all []*project.Project
			for id, client := range clients {
				all = append(all, &project.Project{ID: id, State: project.Active, Settings: project.Settings{OIDC: project.OIDC{Issuer: p.url, ClientID: client}}})
			}
			table.Store(project.NewSet(all...))
			for _, each := range a.providers.Load().byProject {
				each.client.Transport = p.client.Transport
			}
		}
		projectOf := func(claims jwt.MapClaims) string {
			id, err := p.identify(a, "old", claims)
			if err != nil {
				return "refused"
			}
			return id.Project.String()
		}
		use(map[mesh.Project]string{"shop": "store", "school": "class", "copy": "meridian"})
		require.Equal(t, "default", projectOf(nil))
		require.Equal(t, "shop", projectOf(jwt.MapClaims{"aud": "store"}))
		require.Equal(t, "school", projectOf(jwt.MapClaims{"aud": []string{"other", "class"}}))
		require.Equal(t, "school", projectOf(jwt.MapClaims{"aud": []string{"store", "class"}, "azp": "class"}))
		require.Equal(t, "refused", projectOf(jwt.MapClaims{"aud": []string{"store", "class"}}))
		require.Equal(t, "refused", projectOf(jwt.MapClaims{"aud": "store", "iss": "https://other.example.org"}))
		require.Empty(t, a.Provider("copy").Issuer)

		var fetches int
		p.change(func() { fetches = p.fetches })
		use(map[mesh.Project]string{"shop": "new", "school": "class"})
		require.Equal(t, "school", projectOf(jwt.MapClaims{"aud": "class"}))
		p.change(func() { require.Equal(t, fetches, p.fetches, "a provider that is unchanged keeps its keys") })
		require.Equal(t, "refused", projectOf(jwt.MapClaims{"aud": "store"}))
		require.Equal(t, "shop", projectOf(jwt.MapClaims{"aud": "new"}))
	})
}

func TestCheckOIDCNamesTheKeys(t *testing.T) {
	require.NoError(t, CheckOIDC(project.OIDC{}))
	require.NoError(t, CheckOIDC(project.OIDC{Issuer: "https://accounts.example.org", ClientID: "shop"}))
	err := CheckOIDC(project.OIDC{Issuer: "http://accounts.example.org"})
	require.ErrorContains(t, err, "settings.oidc.issuer")
	require.ErrorContains(t, err, "settings.oidc.client_id")
}
