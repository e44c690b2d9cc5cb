package admin

import (
	"encoding/json"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func newTokenCommand() *cobra.Command {
	var key, secret, configFile, room, identity, userID, name, metadata, regions string
	var ttl time.Duration
	var admin, record, ingress, hidden, noPublish, noSubscribe, asJSON bool
	cmd := &cobra.Command{
		Use:        "token --room ROOM --identity WHO",
		SuggestFor: []string{"jwt", "create-token"},
		Short:      "Create an access token for a participant, a user of calls or a server",
		Long: `Creates a LiveKit-compatible access token (JWT, HS256) signed with one of the mesh's API keys. The key comes from --key and
--secret, else it is the first one in --config, else that of MERIDIAN_API_KEY and MERIDIAN_API_SECRET, else that of 'meridian dev'.
The token is for the project of its key.`,
		Example: `  meridian token --room standup --identity alice
  meridian token --user alice --name Alice
  meridian token --room standup --identity alice --key mpk_shop_7hQk2mXw9TzB --secret "$SHOP_SECRET"
  meridian token --admin --room standup --config meridian.yaml --ttl 10m`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				if _, err := os.Stat(args[0]); err != nil {
					return cli.UsageError("meridian token: unexpected %q: set the participant with --identity, and the room with --room", args[0])
				}
			}
			return cli.Takes("config")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			if (key == "") != (secret == "") {
				return cli.UsageError("--key and --secret must be used together")
			}
			if key == "" && configFile != "" {
				cfg, err := config.Load(configFile)
				if err != nil {
					return err
				}
				key, secret = cfg.Keys.SignerFor(mesh.DefaultProject, "")
			} else if key == "" {
				key, secret = os.Getenv("MERIDIAN_API_KEY"), os.Getenv("MERIDIAN_API_SECRET")
				if (key == "") != (secret == "") {
					cmd.PrintErrln("warning: signed with the key of 'meridian dev', because only one of MERIDIAN_API_KEY and MERIDIAN_API_SECRET is set")
				}
			}
			if key == "" || secret == "" {
				key, secret = devmesh.Key, devmesh.Secret
			}
			if ttl <= 0 {
				return cli.UsageError("--ttl must be positive, not %s", ttl)
			}
			claims := token.Claims{Project: token.ProjectOf(key), Name: name, Metadata: metadata}
			if room != "" {
				if _, err := claims.Project.ParseRoom(room); err != nil {
					return cli.UsageError("--room: %w", err)
				}
				claims.Grant.Room = room
			}
			if admin {
				claims.Grant.RoomAdmin, claims.Grant.RoomList, claims.Grant.RoomCreate = true, true, true
			}
			if identity != "" {
				if _, err := mesh.ParseIdentity(identity); err != nil {
					return cli.UsageError("--identity: %w", err)
				}
				if room == "" {
					return cli.UsageError("--identity needs --room: a participant joins one room")
				}
				claims.Identity, claims.Grant.RoomJoin = mesh.Identity(identity), true
			}
			if userID != "" {
				if admin || record || ingress || room != "" {
					return cli.UsageError("--user goes without --room, --admin, --record and --ingress: a user's token has no grants")
				}
				if err := user.CheckID("--user", userID); err != nil {
					return cli.UsageError("%w", err)
				}
				claims.Identity = mesh.Identity(userID)
			}
			if !admin && !record && !ingress && claims.Identity == "" {
				return cli.UsageError("use --identity and --room for a participant, --user for a user of calls, or --admin for a server token")
			}
			if cmd.Flags().Changed("regions") {
				pin, err := mesh.ParsePin(regions)
				if err != nil {
					return cli.UsageError("--regions: %w", err)
				}
				if !claims.Grant.RoomJoin {
					return cli.UsageError("--regions needs --room and --identity: a participant's token pins the room that it opens")
				}
				claims.SetPin(pin)
			}
			claims.Grant.Hidden, claims.Grant.RoomRecord, claims.Grant.IngressAdmin = hidden, record, ingress
			if noPublish {
				claims.Grant.CanPublish = new(bool)
			}
			if noSubscribe {
				claims.Grant.CanSubscribe = new(bool)
			}
			jwt, err := token.Mint(key, secret, claims, ttl, time.Now())
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]string{"token": jwt, "room": room, "identity": string(claims.Identity)})
			}
			cmd.Println(jwt)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&key, "key", "", "API key")
	f.StringVar(&secret, "secret", "", "the key's secret")
	f.StringVarP(&configFile, "config", "c", "", "use the first key of this node configuration")
	f.StringVar(&room, "room", "", "room the token is for")
	f.StringVar(&identity, "identity", "", "identity of the participant")
	f.StringVar(&userID, "user", "", "a user of the calls API, by the application's ID")
	f.StringVar(&name, "name", "", "display name of the participant")
	f.StringVar(&metadata, "metadata", "", "metadata of the participant")
	f.StringVar(&regions, "regions", "", "pin the room to these regions (data residency), such as eu-west,eu-central")
	cli.DurationVar(f, &ttl, "ttl", 6*time.Hour, "how long the token is valid")
	f.BoolVar(&admin, "admin", false, "allow the server API: list, create and moderate rooms")
	f.BoolVar(&record, "record", false, "allow recording: of all rooms, or with --identity of the participant's own")
	f.BoolVar(&ingress, "ingress", false, "allow managing the ingresses of all rooms, and reading their stream keys")
	f.BoolVar(&hidden, "hidden", false, "the participant is invisible to others")
	f.BoolVar(&noPublish, "no-publish", false, "the participant may not publish")
	f.BoolVar(&noSubscribe, "no-subscribe", false, "the participant may not subscribe")
	f.BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}
