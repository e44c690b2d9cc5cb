package admin

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/cmd/internal/devmesh"
	"github.com/meridian-sfu/meridian/cmd/internal/nodeapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// ingressTimeout is above the time for which a node waits for a quorum.
const ingressTimeout = 20 * time.Second

// ingressOptions are the flags that all commands about ingresses have.
type ingressOptions struct {
	outputFlags
	configGiven bool // Config is from the command line, and not the machine's own that was found.
}

func (o *ingressOptions) add(cmd *cobra.Command, args cobra.PositionalArgs) {
	o.Add(cmd, "URL of any node of the mesh")
	cmd.Flags().BoolVar(&o.asJSON, "json", false, "print JSON")
	cmd.Args = args
	findNode := cmd.PreRun
	cmd.PreRun = func(cmd *cobra.Command, args []string) {
		o.configGiven = o.Config != ""
		findNode(cmd, args)
	}
}

// ask calls a method of livekit.Ingress. It chooses the key as 'meridian token' does, so that both act for one project.
func (o *ingressOptions) ask(ctx context.Context, method string, request map[string]any, into any) error {
	key, secret := os.Getenv("MERIDIAN_API_KEY"), os.Getenv("MERIDIAN_API_SECRET")
	switch {
	case o.configGiven || key == "" && secret == "" && o.Config != "":
		loaded, err := config.Source{File: o.Config}.Read()
		if err != nil {
			return err
		}
		key, secret = loaded.Node.Keys.SignerFor(mesh.DefaultProject, "")
	case (key == "") != (secret == ""):
		return cli.UsageError("set both MERIDIAN_API_KEY and MERIDIAN_API_SECRET")
	case key == "":
		key, secret = devmesh.Key, devmesh.Secret
	}
	c, err := o.clientWith(request)
	if err != nil {
		return err
	}
	claims := token.Claims{Project: token.ProjectOf(key), Grant: token.Grant{IngressAdmin: true}}
	if c.API.Token, err = token.Mint(key, secret, claims, time.Minute, time.Now()); err != nil {
		return err
	}
	err = c.Do(ctx, http.MethodPost, "/twirp/livekit.Ingress/"+method, ingressTimeout, into)
	if refused, ok := errors.AsType[*nodeapi.ResponseError](err); ok && refused.Status == http.StatusUnauthorized {
		return fmt.Errorf("%s does not take the API key %q: set MERIDIAN_API_KEY and MERIDIAN_API_SECRET, or use --config on its machine (%w)", c.API.Base, key, refused)
	} else if id, _ := request["ingress_id"].(string); ok && refused.Status == http.StatusNotFound && strings.HasPrefix(refused.Text, "ingress ") {
		return unknownIngress(refused, id, claims.Project)
	} else if ok {
		return refused
	}
	return err
}

// unknownIngress adds the way out to the node's refusal. It repeats only an ID, since anything else may be a stream key.
func unknownIngress(refused error, id string, in mesh.Project) error {
	if !strings.HasPrefix(id, "IN_") {
		return fmt.Errorf("%w: an ID begins with IN_: 'meridian ingress list' shows all, and with --room ROOM those of a room", refused)
	}
	return fmt.Errorf("%w: project %s has no %s: 'meridian ingress list' shows the IDs", refused, in, id)
}

// list returns the ingresses with a room or an ID, or all.
func (o *ingressOptions) list(ctx context.Context, room, id string) (all []ingressInfo, _ error) {
	for after, more := "", true; more; more = after != "" {
		var page struct {
			Items []ingressInfo
			Next  struct{ Token string } `json:"next_page_token"`
		}
		q := map[string]any{"room_name": room, "ingress_id": id, "page_token": map[string]string{"token": after}}
		if err := o.ask(ctx, "ListIngress", q, &page); err != nil {
			return nil, err
		}
		all, after = append(all, page.Items...), page.Next.Token
	}
	return all, nil
}

// freeIdentity returns one that no other ingress of the room has, since two with the same would replace each other.
func (o *ingressOptions) freeIdentity(ctx context.Context, room string) (string, error) {
	others, err := o.list(ctx, room, "")
	taken := map[string]bool{}
	for i := range others {
		taken[others[i].Identity] = true
	}
	identity := "encoder"
	for n := 2; taken[identity]; n++ {
		identity = fmt.Sprintf("encoder-%d", n)
	}
	return identity, err
}

// takesIngressID does not repeat the argument, which may be a stream key.
func takesIngressID(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 2 && (args[1] == "true" || args[1] == "false"):
		return cli.UsageError("write true or false after an equals sign, as in --enabled=false")
	case len(args) != 1 || !strings.HasPrefix(args[0], "IN_"):
		return cli.UsageError("%s takes the ID of one ingress, which begins with IN_: 'meridian ingress list' shows it", cmd.CommandPath())
	}
	return nil
}

// change calls a method that returns an ingress, and prints that.
func (o *ingressOptions) change(cmd *cobra.Command, method string, request map[string]any, text func(*terminalText, *ingressInfo)) error {
	var info ingressInfo
	if err := o.ask(cmd.Context(), method, request, &info); err != nil {
		return err
	}
	return o.print(cmd, info.whole, func(t *terminalText) { text(t, &info) })
}

// ingressInfo is what the commands read of a livekit.IngressInfo.
type ingressInfo struct {
	ID        string `json:"ingress_id"`
	Name, URL string
	Key       string `json:"stream_key"`
	Input     string `json:"input_type"`
	Room      string `json:"room_name"`
	Identity  string `json:"participant_identity"`
	Enabled   *bool
	State     struct {
		Status, Error string
		Video         struct {
			Width, Height int
			Bitrate       int `json:"average_bitrate"`
		}
	}

	whole json.RawMessage
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *ingressInfo) UnmarshalJSON(b []byte) error {
	type fields ingressInfo
	i.whole = append(json.RawMessage(nil), b...)
	return json.Unmarshal(b, (*fields)(i))
}

func newIngressCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:        "ingress",
		SuggestFor: []string{"ingresses", "rtmp", "srt", "obs", "stream"},
		Short:      "Create stream keys for encoders such as OBS, pull cameras and URLs, and show their state",
		Long: `The commands use LiveKit's Ingress API, for the project of an API key. As for 'meridian token', that is the first key in --config, else that
of MERIDIAN_API_KEY and MERIDIAN_API_SECRET, else that of 'meridian dev'.`,
		Example: "  meridian ingress create --room stage\n  meridian ingress list",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	o := new(ingressOptions)
	cmd.AddCommand(ingressCreateCommand(o), ingressListCommand(o), ingressUpdateCommand(o), ingressDeleteCommand(o))
	return cmd
}

// addIngressFields defines the flags that create and update share, and returns a function that makes a request of those that are set.
func addIngressFields(f *pflag.FlagSet) (request func() map[string]any) {
	texts := map[string]*string{
		"room_name":            f.String("room", "", "the room to publish in"),
		"participant_identity": f.String("identity", "", "the participant's identity; a new ingress gets encoder, or encoder-2 if its room has that"),
		"participant_name":     f.String("participant-name", "", "the participant's display name"),
		"name":                 f.String("name", "", "a name for the list"),
	}
	preset := f.String("preset", "", "transcode into the layers of a video preset, such as H264_720P_30FPS_3_LAYERS")
	transcode := f.Bool("transcode", false, "true transcodes WHIP; false refuses video that needs transcoding (default: decided from the stream)")
	return func() map[string]any {
		q := map[string]any{}
		for field, text := range texts {
			q[field] = *text
		}
		if *preset != "" {
			q["video"], q["enable_transcoding"] = map[string]any{"preset": strings.ToUpper(*preset)}, true
		}
		if f.Changed("transcode") {
			q["enable_transcoding"] = *transcode
		}
		return q
	}
}

func ingressCreateCommand(o *ingressOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:        "create --room ROOM",
		SuggestFor: []string{"add", "new"},
		Short:      "Create a stream key and print the encoder's settings, or pull a URL",
		Long:       "A key works for RTMP, RTMPS and SRT, or with --whip for WHIP. With --pull - the URL is read from standard input, which keeps its password out of the process list.",
		Example:    "  meridian ingress create --room stage\n  meridian ingress create --room lobby --identity camera --pull rtsp://192.168.1.20/stream1",
	}
	o.add(cmd, cobra.NoArgs)
	request := addIngressFields(cmd.Flags())
	whip := cmd.Flags().Bool("whip", false, "the encoder uses WHIP")
	pull := cmd.Flags().String("pull", "", "URL of a camera, a stream or a file")
	cmd.MarkFlagsMutuallyExclusive("whip", "pull")
	cmd.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		q := request()
		room, _ := q["room_name"].(string)
		if room == "" {
			return cli.UsageError("name the room with --room")
		}
		if q["participant_identity"] == "" {
			if q["participant_identity"], err = o.freeIdentity(cmd.Context(), room); err != nil {
				return err
			}
		}
		if *pull == "-" {
			*pull, _ = bufio.NewReader(cmd.InOrStdin()).ReadString('\n') // The node refuses an empty one.
		}
		if cmd.Flags().Changed("pull") {
			q["input_type"], q["url"] = "URL_INPUT", strings.TrimSpace(*pull)
		} else if *whip {
			q["input_type"] = "WHIP_INPUT"
		}
		return o.change(cmd, "CreateIngress", q, (*terminalText).ingressSettings)
	}
	return cmd
}

func ingressListCommand(o *ingressOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list [ID]",
		Aliases: []string{"ls", "show"},
		Short:   "List the ingresses with their state, or show one with its stream key",
		Example: "  meridian ingress list --room stage\n  meridian ingress list IN_7hQk2mXw9TzB",
	}
	o.add(cmd, cobra.MaximumNArgs(1))
	room := cmd.Flags().String("room", "", "only those of this room")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		all, err := o.list(cmd.Context(), *room, strings.Join(args, ""))
		if err != nil {
			return err
		}
		items := []json.RawMessage{}
		for i := range all {
			items = append(items, all[i].whole)
		}
		return o.print(cmd, map[string]any{"items": items}, func(t *terminalText) {
			if t.ingresses(all); len(args) == 1 && len(all) == 1 && all[0].Key != "" {
				t.line("")
				t.ingressSettings(&all[0])
			}
		})
	}
	return cmd
}

func ingressUpdateCommand(o *ingressOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:        "update ID",
		SuggestFor: []string{"set", "enable", "disable"},
		Short:      "Change, disable or enable an ingress",
		Long:       "Any change but that of --name disconnects a running encoder. The stream key stays.",
		Example:    "  meridian ingress update IN_7hQk2mXw9TzB --room finals\n  meridian ingress update IN_7hQk2mXw9TzB --enabled=false",
	}
	o.add(cmd, takesIngressID)
	request := addIngressFields(cmd.Flags())
	enabled := cmd.Flags().Bool("enabled", false, "false ends the stream and refuses the key; true takes it again")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		q := request()
		if q["ingress_id"] = args[0]; cmd.Flags().Changed("enabled") {
			q["enabled"] = *enabled
		}
		return o.change(cmd, "UpdateIngress", q, func(t *terminalText, i *ingressInfo) { t.ingresses([]ingressInfo{*i}) })
	}
	return cmd
}

func ingressDeleteCommand(o *ingressOptions) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete ID",
		Aliases: []string{"remove", "rm"},
		Short:   "Delete an ingress, and end its stream",
		Example: "  meridian ingress delete IN_7hQk2mXw9TzB",
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.change(cmd, "DeleteIngress", map[string]any{"ingress_id": args[0]}, func(t *terminalText, i *ingressInfo) { t.line("Ingress %s is deleted.", i.ID) })
		},
	}
	o.add(cmd, takesIngressID)
	return cmd
}

func (t *terminalText) ingressSettings(i *ingressInfo) {
	t.line("Ingress %s publishes in room %s as %s.", i.ID, quoteName(i.Room), quoteName(i.Identity))
	if i.Key == "" {
		t.line("The URL is being pulled. 'meridian ingress list' shows its state.")
		return
	}
	rows := [][]string{{"  Service", "Custom..."}, {"  Server", i.URL}, {"  Stream Key", i.Key}}
	if i.Input == "WHIP_INPUT" {
		rows[0][1], rows[2][0] = "WHIP", "  Bearer Token"
	} else if strings.HasPrefix(i.URL, "srt:") {
		rows = [][]string{rows[0], {"  Server", i.URL + "?streamid=" + i.Key}}
	}
	t.line("In OBS, under Settings > Stream:")
	t.table(rows)
	t.line("Keep the key secret: whoever has it can publish.")
}

func (t *terminalText) ingresses(all []ingressInfo) {
	if len(all) == 0 {
		t.line("There are no ingresses. 'meridian ingress create --room ROOM' makes a stream key.")
		return
	}
	rows := [][]string{{"ID", "NAME", "INPUT", "ROOM", "IDENTITY", "STATE", "DETAILS"}}
	for _, i := range all {
		state, details := strings.ToLower(strings.TrimPrefix(i.State.Status, "ENDPOINT_")), i.State.Error
		if v := i.State.Video; state == "publishing" && v.Width > 0 {
			details = strings.TrimSuffix(fmt.Sprintf("%dx%d, %d kbit/s; %s", v.Width, v.Height, v.Bitrate/1000, details), "; ")
		}
		if i.Enabled != nil && !*i.Enabled {
			state = "disabled"
		}
		input := strings.TrimSuffix(i.Input, "_INPUT")
		rows = append(rows, []string{i.ID, nameCell(i.Name), input, nameCell(i.Room), nameCell(i.Identity), state, cmp.Or(details, "-")})
	}
	t.table(rows)
}
