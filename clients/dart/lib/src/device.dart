// What a phone keeps in its storage.
import 'encryption.dart';
import 'json.dart';
import 'keys.dart';
import 'primitives.dart';
import 'storage.dart';

/// The ID that stands for a guest in one call, and the guest's token.
typedef Guest = ({String user, String token});

/// What a phone needs to return to its call. Release 0.3 has stored no leg.
typedef KeptCall = ({String id, String? leg, bool muted, Guest? guest});

final class Device {
  /// [prefix] begins the names of all that the device keeps.
  Device(Storage storage, String prefix)
    : _id = Slot(storage, '$prefix.device'),
      _key = Slot(storage, '$prefix.key'),
      _known = Slot(storage, '$prefix.known'),
      _call = Slot(storage, '$prefix.call'),
      outbox = Slot(storage, '$prefix.outbox');

  late final String id;
  late final Keyring keyring;
  final Slot _id;
  final Slot _key;
  final Slot _known;
  final Slot _call;
  final Slot outbox;
  KeptCall? _kept;

  /// Sets [id] and [keyring], and makes what the storage lacks.
  Future<void> load({required String? id, required CryptoPrimitives? crypto, required bool strict}) async {
    final kept = id ?? await _id.read();
    this.id = kept is String && kept.isNotEmpty ? kept : randomId();
    if (kept != this.id) await _id.write(this.id);
    keyring = (
      key: crypto == null ? null : await DeviceKey.load(crypto, _key),
      known: KnownDevices(_known),
      strict: strict,
    );
  }

  /// Returns the call that the device was in when its app ended.
  Future<KeptCall?> keptCall() async {
    final json = Json.of(await _call.read()) ?? const Json({});
    final (id, user, token) = (json.text('id'), json.text('user'), json.text('token'));
    final guest = user != null && token != null ? (user: user, token: token) : null;
    return _kept = id == null
        ? null
        : (id: id, leg: json.text('leg'), muted: json.fields['muted'] != false, guest: guest);
  }

  /// Keeps the current call, or with null forgets it.
  void keepCall(KeptCall? call) {
    if (call == _kept) return;
    _kept = call;
    _call
        .write(
          call == null
              ? null
              : {
                  'id': call.id,
                  'leg': ?call.leg,
                  'muted': call.muted,
                  'user': ?call.guest?.user,
                  'token': ?call.guest?.token,
                },
        )
        .ignore();
  }

  /// Deletes all but the device's ID.
  Future<void> forget() async {
    await (_key.write(null), _known.write(null), _call.write(null), outbox.write(null)).wait;
  }
}
