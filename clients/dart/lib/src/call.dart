// A call as the mesh has it. All times are of the mesh's clock, so never compare them with the device's.
import 'dart:convert';

import 'json.dart';
import 'value.dart';

/// Where a call stands. Like all enums of the API, it has `unknown` for the values of later releases.
enum CallState { ringing, active, ended, unknown }

/// How a call has ended.
enum CallOutcome { completed, failed, missed, declined, busy, cancelled, merged, unknown }

/// Why a call has failed.
enum FailureCause { notConnected, connectionLost, nodesLost, suspended, limitReached, joinRefused, nodeFailed, unknown }

/// Where one user's part in a call stands.
enum InvitationState { ringing, waiting, accepted, declined, missed, busy, cancelled, unknown }

/// What is in a call's room without an invitation, and so gets no key.
enum Outsider { recording, agent, participant, unknown }

/// The kind of a device's network.
enum Network { wifi, cellular, ethernet, unknown }

/// A ringing device that has asked for an early key. `sealed` is that key, if the caller has given it.
typedef Asker = ({String user, String publicKey, String? sealed});

Asker _askerIn(Json json) =>
    (user: json.text('user') ?? '', publicKey: json.text('public_key') ?? '', sealed: json.text('sealed'));

/// A room with invited users. Its times are of the mesh's clock, which may differ from the device's.
final class Call with Value {
  /// Reads a call of the API. It keeps none of the tokens that join the call.
  factory Call.fromJson(Map<String, Object?> json) =>
      Call._(Json({...json}..removeWhere((name, _) => _secrets.contains(name))), Json(json).text('recordings_token'));

  Call._(Json json, this.recordingsToken)
    : id = json.text('id') ?? '',
      state = json.choice('state', CallState.values, .unknown) ?? .unknown,
      room = json.text('room') ?? '',
      from = json.text('from') ?? '',
      video = json.flag('video'),
      direct = json.flag('direct'),
      region = json.text('region') ?? '',
      metadata = json.text('metadata'),
      metadataByBackend = json.text('metadata_by') == 'backend',
      invitations = json.objects('invitations', Invitation.fromJson),
      startedAt = json.time('started_at'),
      answeredAt = json.time('answered_at'),
      endedAt = json.time('ended_at'),
      outcome = json.choice('outcome', CallOutcome.values, .unknown),
      cause = json.choice('cause', FailureCause.values, .unknown),
      version = json.integer('version') ?? 0,
      meeting = json.flag('meeting'),
      title = json.text('title'),
      link = json.text('link'),
      locked = json.flag('locked'),
      key = switch (json.object('key')) {
        final key? => (epoch: key.integer('epoch') ?? 0, by: key.text('by'), sealed: key.text('sealed')),
        null => null,
      },
      askers = json.objects('askers', (fields) => _askerIn(Json(fields))),
      outsiders = List.unmodifiable(json.texts('outsiders').map((o) => enumOf(Outsider.values, o) ?? Outsider.unknown)),
      quality = json.objects('quality', Quality.fromJson),
      _text = jsonEncode(json.fields);

  static const _secrets = {'server_url', 'participant_token', 'guest_token', 'recordings_token'};

  /// A UUID, as CallKit wants it.
  final String id;
  final CallState state;
  final String room;

  /// The caller's ID. It is empty if the caller was erased, and for somebody who is not admitted.
  final String from;
  final bool video;

  /// Whether two users may send media to each other without the mesh.
  final bool direct;

  /// Where the call was started, or empty if the user may not know.
  final String region;
  final String? metadata;

  /// Whether a backend has set [metadata], and not a user.
  final bool metadataByBackend;

  /// One for each user.
  final List<Invitation> invitations;
  final DateTime? startedAt;
  final DateTime? answeredAt;
  final DateTime? endedAt;
  final CallOutcome? outcome;
  final FailureCause? cause;

  /// Grows with every change.
  final int version;

  /// Whether the call has or had a link, and so goes on while anybody is in it.
  final bool meeting;

  /// The title of a meeting.
  final String? title;

  /// The ID of the link with which the call was started.
  final String? link;

  /// Whether a host lets nobody else in.
  final bool locked;

  /// The call's latest key, sealed for this user.
  final ({int epoch, String? by, String? sealed})? key;

  /// The devices that have asked for an early key, until somebody answers. The caller sees all, and other users their
  /// own.
  final List<Asker> askers;
  final List<Outsider> outsiders;

  /// What was measured in a call that has ended. Only `Api.call` returns it.
  final List<Quality> quality;

  /// A token that lists the call's recordings. Only `Api.call` returns it.
  final String? recordingsToken;
  final String _text;

  /// Returns the invitation of [user], if there is one.
  Invitation? invitationOf(String user) => invitations.where((i) => i.user == user).firstOrNull;

  /// Returns all that the mesh has sent but the tokens, also fields that this release does not know.
  Map<String, Object?> toJson() => jsonDecode(_text) as Map<String, Object?>;

  @override
  List<Object?> get parts => [_text];

  @override
  String toString() => 'Call($id, ${state.name})';
}

/// One user's part in a call.
final class Invitation {
  Invitation.fromJson(Map<String, Object?> json) : this._(Json(json));

  Invitation._(Json json)
    : user = json.text('user') ?? '',
      name = json.text('name'),
      state = json.choice('state', InvitationState.values, .unknown) ?? .unknown,
      invitedBy = json.text('invited_by'),
      round = json.integer('round') ?? 0,
      rangAt = json.time('rang_at'),
      ringsUntil = json.time('rings_until'),
      decidedAt = json.time('decided_at'),
      leftAt = json.time('left_at'),
      deviceTag = json.text('device_tag'),
      leg = json.text('leg'),
      dropped = json.flag('dropped'),
      identity = json.text('identity'),
      publicKey = json.text('public_key') ?? '',
      host = json.flag('host'),
      owner = json.flag('owner'),
      guest = json.flag('guest'),
      removed = json.flag('removed'),
      barred = json.flag('barred'),
      askedAt = json.time('asked_at'),
      keptMuted = json.flag('kept_muted'),
      handRaisedAt = json.time('hand_raised_at'),
      isIn = json.text('state') == 'accepted' && (json.text('left_at') ?? '').isEmpty;

  /// The user's ID. It is empty if the user was erased.
  final String user;
  final String? name;
  final InvitationState state;
  final String? invitedBy;

  /// How often the user was invited.
  final int round;
  final DateTime? rangAt;
  final DateTime? ringsUntil;
  final DateTime? decidedAt;
  final DateTime? leftAt;

  /// Stands for the device that has the call.
  final String? deviceTag;

  /// Stands for the part of that device in the call. It changes when the call moves.
  final String? leg;

  /// Whether the user has left without hanging up, and can come back.
  final bool dropped;

  /// The identity of the user's participant in the room.
  final String? identity;

  /// The key of the user's device, or empty if that device cannot encrypt.
  final String publicKey;
  final bool host;

  /// Whether the user has made the link with which the call was started.
  final bool owner;

  /// Whether the person came by a link without signing in, and chose the name.
  final bool guest;

  /// Whether a host has put the user out, or has not let them in.
  final bool removed;

  /// Whether the user was removed, and cannot ask to come in again.
  final bool barred;

  /// When the user asked to come in by a link.
  final DateTime? askedAt;

  /// Whether a host does not let the user unmute.
  final bool keptMuted;
  final DateTime? handRaisedAt;

  /// Whether the user has accepted and not left.
  final bool isIn;
}

/// How good a call was for one user.
final class Quality {
  Quality.fromJson(Map<String, Object?> json) : this._(Json(json));

  Quality._(Json json)
    : user = json.text('user') ?? '',
      mos = json.number('mos'),
      loss = json.number('loss'),
      jitterMs = json.number('jitter_ms'),
      delayMs = json.number('delay_ms'),
      freezes = json.integer('freezes');

  final String user;

  /// The mean opinion score, from 1 to 5.
  final double? mos;

  /// The share of the audio packets that were lost.
  final double? loss;
  final double? jitterMs;

  /// The round trip.
  final double? delayMs;
  final int? freezes;
}

/// Returns the newer of two states of one call.
Call newer(Call? old, Call next) =>
    old == null || next.state == .ended || (old.state != .ended && next.version >= old.version) ? next : old;
