// A device's push address, and the messages that a mesh sends to it.
import 'dart:convert';

import 'json.dart';

/// Where the mesh reaches a device whose app is closed.
sealed class PushAddress {
  const PushAddress();

  Map<String, Object?> toJson();
}

/// An address at Apple's push service.
final class ApnsAddress extends PushAddress {
  const ApnsAddress({this.voipToken, this.token, this.sandbox = false});

  /// The token from PushKit, in hexadecimal. It carries the rings.
  final String? voipToken;

  /// The app's ordinary token, in hexadecimal. It carries everything else.
  final String? token;

  /// Whether the tokens are of Apple's development environment.
  final bool sandbox;

  @override
  Map<String, Object?> toJson() => {'service': 'apns', 'voip_token': ?voipToken, 'token': ?token, 'sandbox': sandbox};
}

/// An address at Firebase Cloud Messaging.
final class FcmAddress extends PushAddress {
  const FcmAddress(this.token);

  final String token;

  @override
  Map<String, Object?> toJson() => {'service': 'fcm', 'token': token};
}

/// A subscription of Web Push, with the keys of RFC 8291 in base64url.
final class WebPushAddress extends PushAddress {
  const WebPushAddress({required this.endpoint, required this.p256dh, required this.auth}) : _service = 'webpush';

  /// An address at a server of UnifiedPush.
  const WebPushAddress.unifiedPush({required this.endpoint, required this.p256dh, required this.auth})
    : _service = 'unifiedpush';

  final String endpoint;
  final String p256dh;
  final String auth;
  final String _service;

  @override
  Map<String, Object?> toJson() => {
    'service': _service,
    'endpoint': endpoint,
    'keys': {'p256dh': p256dh, 'auth': auth},
  };
}

/// What a push tells. All but [ring] end a ring.
enum PushType { ring, answered, ended, missed }

/// What the mesh says now of the call of a push.
enum PushResult {
  /// The call rings for the user.
  ringing,

  /// It rings no more, or the push is not for this user.
  over,

  /// No node answers.
  unknown,
}

/// A push message of a mesh.
final class Push {
  Push._(this.type, this.callId, this.user, Json json)
    : ringId = _filled(json, 'ring_id'),
      caller = json.text('caller') ?? '',
      callerName = _filled(json, 'caller_name') ?? json.text('caller') ?? '',
      video = json.flag('video') || json.text('video') == 'true';

  /// Reads the payload of APNs, the data of FCM or the body of Web Push or UnifiedPush, as a map, or as JSON in a
  /// string or in bytes. It returns null for anything else, such as a push of another sender.
  static Push? tryParse(Object? payload) {
    final outer = _objectIn(payload);
    final json = _objectIn(outer?.fields['meridian']) ?? _objectIn(outer?.fields['data']) ?? outer;
    if (json == null) return null;
    final (type, callId, user) = (
      enumOf(PushType.values, json.text('type')),
      _filled(json, 'call_id'),
      _filled(json, 'user'),
    );
    return type == null || callId == null || user == null ? null : Push._(type, callId.toLowerCase(), user, json);
  }

  final PushType type;

  /// A UUID, as CallKit wants it.
  final String callId;

  /// The same in a ring and its end.
  final String? ringId;

  /// Who is called.
  final String user;
  final String caller;

  /// The caller's name, or else the caller's ID.
  final String callerName;
  final bool video;
}

String? _filled(Json json, String name) => json.text(name) == '' ? null : json.text(name);

Json? _objectIn(Object? value) => switch (value) {
  String() => Json.parse(value),
  List<int>() => Json.parse(utf8.decode(value, allowMalformed: true)),
  _ => Json.of(value),
};
