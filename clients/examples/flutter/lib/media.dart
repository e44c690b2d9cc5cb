// Joins the room of each call, passes each key to the SDK, and publishes. It rejoins when encryption turns off or on,
// because the SDK marks all tracks of a room as encrypted or as plain.
import 'dart:convert';

import 'package:flutter/widgets.dart';
import 'package:flutter_webrtc/flutter_webrtc.dart' as rtc;
import 'package:livekit_client/livekit_client.dart' as lk;
import 'package:meridian_client/meridian_client.dart';

import 'phone.dart';

final room = ValueNotifier<lk.Room?>(null);

/// Whether the user wants the camera on. An audio call ignores it.
final camera = ValueNotifier(false);

class CallKeys extends lk.BaseKeyProvider {
  CallKeys(super.provider, super.options);

  /// BaseKeyProvider.create of 2.11.0 ignores discardFrameWhenCryptorNotReady.
  static Future<CallKeys> create() async {
    final options = rtc.KeyProviderOptions(
      sharedKey: true,
      ratchetSalt: utf8.encode(lk.defaultRatchetSalt),
      ratchetWindowSize: 0,
      failureTolerance: -1,
      keyRingSize: lk.defaultKeyRingSize,
      discardFrameWhenCryptorNotReady: true,
    );
    return CallKeys(await rtc.frameCryptorFactory.createDefaultKeyProvider(options), options);
  }

  final given = <FrameKey>{};
  int sendWith = 0;

  /// With a shared key, the SDK would use index 0 for each new track and for all data.
  @override
  int getLatestIndex(String participantId) => sendWith;
}

CallKeys? _keys;
(String id, bool plain)? _joined;
var _lost = false;
var _queue = Future<void>.value();

/// The last known state of each local track in the SDK.
final _enabled = <lk.TrackSource, bool>{};

ConnectedCall? get _call => switch (phone.state.call) {
  final ConnectedCall call => call,
  _ => null,
};

/// Call it after each change of the phone's state, of [camera], and of the app's lifecycle.
void followCall() =>
    _queue = _queue.then((_) => _join()).then((_) => _send()).catchError((Object e) => debugPrint('$e'));

Future<void> _join() async {
  final (call, old, lost) = (_call, room.value, _lost);
  final wanted = call == null ? null : (call.record.id, call.encryption.plain);
  if (wanted == _joined && !lost) return;
  _joined = wanted;
  _lost = false;
  _enabled.clear();
  room.value = null;
  await old?.disconnect().catchError((Object _) {});
  await old?.dispose();
  if (call == null) return;

  for (var attempt = 0; attempt < 3 && _call?.record.id == call.record.id; attempt++) {
    lk.Room? next;
    try {
      final connection = lost || attempt > 0 ? await phone.reconnect() : call.connection;
      next = _newRoom(_keys = call.encryption.plain ? null : await CallKeys.create());
      await next.connect(connection.url, connection.token);
      room.value = next;
      return;
    } catch (_) {
      await next?.dispose();
      await Future<void>.delayed(const Duration(seconds: 1));
    }
  }
  if (_call?.record.id == call.record.id) await phone.connectionLost();
}

lk.Room _newRoom(CallKeys? keys) {
  final next = lk.Room(
    roomOptions: lk.RoomOptions(encryption: keys == null ? null : lk.E2EEOptions(keyProvider: keys)),
  );
  next.events.listen((event) {
    if (room.value != next) return;
    switch (event) {
      case lk.TrackMutedEvent(:final lk.LocalTrackPublication publication) when _enabled[publication.source] == true:
        _turnOff(publication.source); // The server has muted it.
      case lk.TrackUnmutedEvent(:final lk.LocalTrackPublication publication) when _enabled[publication.source] == false:
        _enabled.remove(publication.source); // Only the user may unmute.
        followCall();
      case lk.RoomReconnectedEvent():
        _enabled.clear();
        followCall();
      case lk.RoomDisconnectedEvent(
        reason: lk.DisconnectReason.participantRemoved ||
            lk.DisconnectReason.duplicateIdentity ||
            lk.DisconnectReason.roomDeleted,
      ):
        _stayOut();
      case lk.RoomDisconnectedEvent():
        _lost = true;
        followCall();
    }
  });
  return next;
}

Future<void> _stayOut() async {
  final id = _joined?.$1;
  try {
    await phone.reconnect();
  } on ApiException {
    // A refusal has ended the call with its real reason, such as a move to another device.
  }
  if (_call?.record.id == id) await phone.connectionLost();
}

Future<void> _send() async {
  final (call, keys, joined) = (_call, _keys, room.value);
  if (call == null || joined == null || call.record.id != _joined?.$1) return;
  final encryption = call.encryption;
  if (keys != null) {
    for (final key in encryption.keys.where(keys.given.add)) {
      await keys.setSharedKey(key.passphrase, keyIndex: key.index);
    }
    if (encryption.sendWith case final index?) await joined.e2eeManager?.setKeyIndex(keys.sendWith = index);
  }
  final maySend = keys == null ? encryption.plain : encryption.sendWith != null;
  final visible = {
    AppLifecycleState.resumed,
    AppLifecycleState.inactive,
  }.contains(WidgetsBinding.instance.lifecycleState);
  await _enable(joined, lk.TrackSource.microphone, maySend && _call?.muted == false);
  await _enable(joined, lk.TrackSource.camera, maySend && call.record.video && camera.value && visible);
}

Future<void> _enable(lk.Room joined, lk.TrackSource source, bool on) async {
  if (_enabled[source] == on) return;
  _enabled[source] = on;
  try {
    await joined.localParticipant?.setSourceEnabled(source, on);
  } catch (error) {
    debugPrint('$error'); // For example, the user has denied the permission.
    _enabled.remove(source);
    if (on) _turnOff(source);
  }
}

void _turnOff(lk.TrackSource source) {
  if (source == lk.TrackSource.microphone) phone.setMuted(true);
  if (source == lk.TrackSource.camera) camera.value = false;
}
