package livekitconfig

import (
	"slices"
	"strings"
)

// Verdict is what became of a setting.
type Verdict int

// The verdicts. A setting that is off, zero or empty is Unneeded in place of the last two.
const (
	Taken      Verdict = iota // the node does what it says
	Unneeded                  // it has no purpose on a node
	Unhonoured                // the node runs without it
	restricts                 // the node would be more open without it, and does not start
)

// shape says which values a key has.
type shape int

const (
	scalar  shape = iota // one value, which a flag or a variable can set too
	boolean              // the same, and its flag needs no value
	tree                 // a list or a section, whose contents are not keys of their own
)

// key is a setting of LiveKit's server.
type key struct {
	path    string
	shape   shape
	verdict Verdict // the translation may change it, depending on the value
	why     string
}

// group returns keys with the same verdict. In paths, "?" follows a boolean and "*" a tree.
func group(verdict Verdict, why, paths string) (out []key) {
	for path := range strings.FieldsSeq(paths) {
		k := key{path: strings.TrimRight(path, "?*"), verdict: verdict, why: why}
		if strings.HasSuffix(path, "?") {
			k.shape = boolean
		} else if strings.HasSuffix(path, "*") {
			k.shape = tree
		}
		out = append(out, k)
	}
	return out
}

var keys = slices.Concat(
	group(Taken, "", `port bind_addresses* keys* key_file region development? log_level logging.level logging.json?
		rtc.tcp_port rtc.udp_port rtc.port_range_start rtc.port_range_end rtc.node_ip rtc.use_external_ip? rtc.external_ip_only?
		rtc.advertise_internal_ip? rtc.enable_loopback_candidate? rtc.stun_servers* rtc.turn_servers*
		rtc.interfaces.includes* rtc.interfaces.excludes* rtc.ips.includes* rtc.ips.excludes* rtc.allow_tcp_fallback?
		room.auto_create? room.enabled_codecs* room.max_participants room.empty_timeout room.departure_timeout room.enable_remote_unmute?
		room.playout_delay.enabled? room.playout_delay.min room.playout_delay.max room.sync_streams? room.max_metadata_size
		room.max_room_name_length room.max_participant_identity_length
		limit.max_metadata_size limit.max_attributes_size limit.max_room_name_length limit.max_participant_identity_length
		limit.max_participant_name_length limit.signal_message_size_limit limit.agent_signal_message_size_limit limit.max_api_request_body_size
		webhook.api_key webhook.urls* turn.enabled? turn.udp_port turn.bind_addresses* node_selector.regions* enable_data_tracks?`),

	group(Unneeded, "a node shares its state without Redis; LiveKit's egress, ingress and SIP services, which meet there, do not reach it", `redis*`),
	group(Unneeded, "nodes find and choose each other by themselves", `signal_relay* psrpc* api* node_stats* room.create_room_timeout
		room.create_room_attempts node_selector.kind node_selector.sort_by node_selector.algorithm node_selector.cpu_load_limit node_selector.sysload_limit`),
	group(Unneeded, "the node sizes its buffers and timers by itself", `rtc.packet_buffer_size rtc.packet_buffer_size_video rtc.packet_buffer_size_audio
		rtc.pli_throttle* rtc.batch_io* rtc.strict_acks? rtc.data_channel_max_buffered_amount rtc.datachannel_slow_threshold
		rtc.datachannel_lossy_target_latency rtc.datachannel_data_track_target_latency rtc.forward_stats* rtc.sctp_min_cwnd rtc.sctp_fast_rtx_wnd
		rtc.sctp_cwnd_ca_step rtc.host_acceptance_min_wait rtc.srflx_acceptance_min_wait rtc.prflx_acceptance_min_wait rtc.relay_acceptance_min_wait
		rtc.enable_rtp_stream_restart_detection? room.update_batch_target_size webhook.url_notifier* webhook.resource_url_notifier* metric*`),
	group(Unneeded, "the node asks for its public IPv4 address first, and does not test it", `rtc.skip_external_ip_validation? rtc.require_ipv4?`),
	group(Unneeded, "the node's relay leads only to the node itself, and its credentials end when the participant leaves", `turn.relay_range_start
		turn.relay_range_end turn.ttl_seconds turn.per_user_relay_allocation_limit turn.allow_restricted_peer_cidrs* turn.deny_peer_cidrs*`),
	group(Unneeded, "it is for TURN over TLS: clients reach the relay for UDP at the node's address", `turn.domain`),
	group(Unneeded, "the node's log has one level, and is not sampled", `logging.pion_level logging.component_levels* logging.sample?
		logging.sample_initial logging.sample_interval logging.item_sample_seconds logging.item_sample_initial logging.item_sample_interval`),
	group(Unneeded, "the node stores no data blobs for participants", `limit.max_data_blob_key_length limit.max_data_blobs_size`),
	group(Unneeded, "the node blocks no receiver of webhooks", `webhook.allowed_cidrs*`),

	group(Unhonoured, "the node has no port for metrics, and serves none: MERIDIAN_HTTP_METRICS=true serves them to private addresses at /metrics of the main port",
		`prometheus_port prometheus.port prometheus.username prometheus.password`),
	group(Unhonoured, "the node has no port for debugging: MERIDIAN_HTTP_ADMIN_TOKEN opens /debug at the main port", `debug_handler* debug_handler_port*`),
	group(Unhonoured, "the node has no port for TURN over TLS: it relays on its main port once it does TLS itself (http.tls.mode)",
		`turn.tls_port turn.cert_file turn.key_file turn.external_tls?`),
	group(Unhonoured, "the node has no such mode of ICE", `rtc.use_ice_lite? rtc.use_mdns? rtc.use_stun_port_as_ice? rtc.enable_warp?`),
	group(Unhonoured, "the node decides by itself when a client reconnects or changes to TCP", `rtc.tcp_fallback_rtt_threshold
		rtc.allow_udp_unstable_fallback? rtc.reconnect_on_publication_error? rtc.reconnect_on_subscription_error? rtc.reconnect_on_data_channel_error?`),
	group(Unhonoured, "the node's congestion control, choice of layers and detection of speakers have no settings", `rtc.congestion_control* audio* video*`),
	group(Unhonoured, "the node counts its load in participants: set MERIDIAN_LIMITS_PARTICIPANTS", `limit.num_tracks limit.bytes_per_sec`),
	group(Unhonoured, "the node has no presets, and refuses tokens and requests that name one: put the settings into roomConfig or CreateRoom", `room.room_configurations*`),
	group(Unhonoured, "the node takes encoders itself, at a port of its own: set MERIDIAN_INGRESS_RTMP and MERIDIAN_PROJECTS_SEAL_KEY", `ingress*`),
	group(Unhonoured, "the node has no SIP", `sip*`),
	group(Unhonoured, "the node sends traces by OTLP: set MERIDIAN_TRACE_OTLP", `trace.jaeger_url`),
	group(Unhonoured, "the node has no such setting", `agents* enable_participant_data_blob? room.enable_full_room_in_webhooks?
		limit.max_data_track_custom_encoding_length`),

	group(restricts, "the node always offers media over UDP", `rtc.force_tcp?`),
	group(restricts, "the node sends every event to every receiver", `webhook.filter_params*`),
	group(restricts, "the node sends webhooks to any address", `webhook.block_private_addresses? webhook.blocked_cidrs*`),
	group(restricts, "the node has one limit for audio and video together (MERIDIAN_LIMITS_SUBSCRIPTIONS)", `limit.subscription_limit_video limit.subscription_limit_audio`),
)

func keyAt(path string) (key, bool) {
	i := slices.IndexFunc(keys, func(k key) bool { return k.path == path })
	if i < 0 {
		return key{}, false
	}
	return keys[i], true
}

// namesUnder returns the keys and sections that a section has. The prefix is empty or ends in a dot.
func namesUnder(prefix string) (names []string) {
	for _, k := range keys {
		if rest, ok := strings.CutPrefix(k.path, prefix); ok {
			if name, _, _ := strings.Cut(rest, "."); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// Sections returns the keys at the top of a livekit.yaml.
func Sections() []string { return namesUnder("") }
