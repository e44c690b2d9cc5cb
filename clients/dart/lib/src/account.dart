// What the calls API says of users, their links and the mesh.
import 'json.dart';

/// Whether a user can be reached. Users choose among [online], [away] and [dnd].
enum PresenceStatus { online, away, inCall, dnd, offline, unknown }

/// Who may see a user's presence.
enum VisibleTo { contacts, everyone, nobody, unknown }

/// The presence of one user.
final class Presence {
  Presence.fromJson(Map<String, Object?> json) : this._(Json(json));

  Presence._(Json json)
    : user = json.text('user') ?? '',
      name = json.text('name'),
      status = json.choice('status', PresenceStatus.values, .unknown) ?? .unknown,
      photo = json.text('photo'),
      keysChangedAt = json.time('keys_changed_at'),
      lastSeen = json.time('last_seen');

  final String user;
  final String? name;
  final PresenceStatus status;
  final DateTime? lastSeen;

  /// Changes with the profile photo, and is null without one.
  final String? photo;

  /// When an invitation last replaced all passkeys and devices of the user.
  final DateTime? keysChangedAt;
}

/// Adds and removes users of a list, and leaves the others alone.
final class ListEdit {
  const ListEdit({this.add = const [], this.remove = const []});

  final List<String> add;
  final List<String> remove;

  /// Returns the edit as the calls API takes it.
  Map<String, Object?> toJson() => {'add': add, 'remove': remove};
}

/// A user's settings and devices.
final class User {
  User.fromJson(Map<String, Object?> json) : this._(Json(json));

  User._(Json json)
    : id = json.text('id') ?? '',
      version = json.integer('version') ?? 0,
      name = json.text('name'),
      status = json.choice('status', PresenceStatus.values, .unknown) ?? .online,
      visibleTo = json.choice('visible_to', VisibleTo.values, .unknown) ?? .contacts,
      contacts = json.texts('contacts'),
      blocked = json.texts('blocked'),
      direct = json.flag('direct'),
      unlisted = json.flag('unlisted'),
      photo = json.text('photo'),
      keysChangedAt = json.time('keys_changed_at'),
      devices = json.objects('devices', (d) => (id: Json(d).text('id') ?? '', service: Json(d).text('service')));

  final String id;

  /// Grows with every change. Of two copies of the user keep the higher.
  final int version;
  final String? name;
  final PresenceStatus status;
  final VisibleTo visibleTo;
  final List<String> contacts;
  final List<String> blocked;

  /// Whether the other user of a call may learn this one's addresses, for media without the mesh.
  final bool direct;

  /// Whether the project's list of members leaves the user out.
  final bool unlisted;

  /// Changes with the profile photo, and is null without one.
  final String? photo;

  /// When an invitation last replaced all passkeys and devices of the user.
  final DateTime? keysChangedAt;

  /// The user's devices, each with its push service if it has one.
  final List<({String id, String? service})> devices;
}

/// Who comes in by a link without waiting. [users] are all who are signed in.
enum Admission { hosts, users, anybody, unknown }

/// A link to a meeting, or into a running call.
final class MeetingLink {
  MeetingLink.fromJson(Map<String, Object?> json) : this._(Json(json));

  MeetingLink._(Json json)
    : id = json.text('id') ?? '',
      code = json.text('code') ?? '',
      title = json.text('title'),
      call = json.text('call'),
      hosts = json.texts('hosts'),
      admission = json.choice('admission', Admission.values, .unknown) ?? .hosts,
      createdAt = json.time('created_at'),
      expiresAt = json.time('expires_at');

  final String id;

  /// Whoever has it may ask to come in. A node's page opens it at `/#join=CODE`.
  final String code;
  final String? title;

  /// The ID of the call that the link leads into.
  final String? call;

  /// The users who host its meetings besides its owner.
  final List<String> hosts;
  final Admission admission;
  final DateTime? createdAt;
  final DateTime? expiresAt;
}

/// What a link leads to.
final class Meeting {
  Meeting.fromJson(Map<String, Object?> json) : this._(Json(json));

  Meeting._(Json json)
    : title = json.text('title'),
      hostName = json.text('host_name') ?? '',
      running = json.flag('running'),
      open = json.flag('open');

  final String? title;
  final String hostName;
  final bool running;

  /// Whether a guest is seen and heard without a host's decision.
  final bool open;
}

/// The receipt for the erasure of a user.
final class Erasure {
  Erasure.fromJson(Map<String, Object?> json) : this._(Json(json));

  Erasure._(Json json)
    : receipt = json.text('receipt') ?? '',
      erasedAt = json.time('erased_at'),
      recordings = json.texts('recordings'),
      webhookEventsWaiting = json.integer('webhook_events_waiting') ?? 0,
      nodesNotReached = json.texts('nodes_not_reached');

  final String receipt;
  final DateTime? erasedAt;

  /// The recordings that still have the user.
  final List<String> recordings;

  /// Events that name the user. Erase the user again when they are delivered.
  final int webhookEventsWaiting;

  /// Erase the user again when these nodes are back.
  final List<String> nodesNotReached;
}

/// How the users of a mesh sign in.
final class AppInfo {
  AppInfo.fromJson(Map<String, Object?> json) : this._(Json(json));

  AppInfo._(Json json)
    : webPushKey = json.text('web_push_key') ?? '',
      oidc = switch (json.object('oidc')) {
        final o? => (
          issuer: o.text('issuer') ?? '',
          clientId: o.text('client_id') ?? '',
          tokenPath: o.text('token_path'),
        ),
        null => null,
      },
      passkeysUrl = json.object('passkeys')?.text('url'),
      demoUsers = json.objects('demo_users', (u) => (id: Json(u).text('id') ?? '', name: Json(u).text('name') ?? ''));

  /// The mesh's public VAPID key, in base64url.
  final String webPushKey;

  /// The mesh's OpenID Connect provider, if it has one.
  final ({String issuer, String clientId, String? tokenPath})? oidc;

  /// The page at which the project's passkeys work, if it has them.
  final String? passkeysUrl;
  final List<({String id, String name})> demoUsers;
}

/// What an invitation does. [first] gives an account its first passkey, [device] adds one, and [recovery] replaces all.
enum InvitationKind { first, device, recovery, unknown }

/// An invitation to an account that can be used.
final class OpenedInvitation {
  OpenedInvitation.fromJson(Map<String, Object?> json) : this._(Json(json));

  OpenedInvitation._(Json json)
    : user = json.text('user') ?? '',
      name = json.text('name') ?? '',
      kind = json.text('kind') == 'new' ? .first : json.choice('kind', InvitationKind.values, .unknown) ?? .unknown,
      expiresAt = json.time('expires_at');

  final String user;
  final String name;
  final InvitationKind kind;
  final DateTime? expiresAt;
}

/// The link by which another device of the user gets a passkey.
final class AccountLink {
  AccountLink.fromJson(Map<String, Object?> json) : this._(Json(json));

  AccountLink._(Json json)
    : url = json.text('url') ?? '',
      qr = json.text('qr') ?? '',
      expiresAt = json.time('expires_at');

  final String url;

  /// [url] as a QR code: a PNG image in a data URL.
  final String qr;
  final DateTime? expiresAt;
}

/// The devices and passkeys of a user who has signed in with one.
final class Account {
  Account.fromJson(Map<String, Object?> json) : this._(Json(json));

  Account._(Json json)
    : user = json.text('user') ?? '',
      name = json.text('name') ?? '',
      devices = json.objects('devices', (d) => AccountDevice._(Json(d))),
      passkeys = json.objects('passkeys', (p) => Passkey._(Json(p)));

  final String user;

  /// As in the first invitation.
  final String name;
  final List<AccountDevice> devices;
  final List<Passkey> passkeys;
}

/// A device that is signed in.
final class AccountDevice {
  AccountDevice._(Json json)
    : id = json.text('id') ?? '',
      name = json.text('name'),
      passkey = json.text('passkey') ?? '',
      signedInAt = json.time('signed_in_at'),
      renewedAt = json.time('renewed_at'),
      current = json.flag('current');

  final String id;
  final String? name;

  /// The ID of the passkey with which it signed in, which may have been removed.
  final String passkey;
  final DateTime? signedInAt;
  final DateTime? renewedAt;

  /// Whether it is this device.
  final bool current;
}

/// A passkey of the user.
final class Passkey {
  Passkey._(Json json)
    : id = json.text('id') ?? '',
      name = json.text('name'),
      synced = json.flag('synced'),
      createdAt = json.time('created_at'),
      usedAt = json.time('used_at');

  final String id;
  final String? name;

  /// Whether its provider has it on other devices too.
  final bool synced;
  final DateTime? createdAt;
  final DateTime? usedAt;
}

/// Somebody who has an account in the project.
final class Member {
  Member.fromJson(Map<String, Object?> json) : this._(Json(json));

  Member._(Json json)
    : user = json.text('user') ?? '',
      name = json.text('name') ?? '',
      photo = json.text('photo'),
      keysChangedAt = json.time('keys_changed_at');

  final String user;
  final String name;

  /// Changes with the profile photo, and is null without one.
  final String? photo;

  /// When an invitation last replaced all passkeys and devices of the user.
  final DateTime? keysChangedAt;
}
