// The sign-in of a device with a passkey. It lasts until somebody signs the device out.
import 'dart:async';
import 'dart:convert';
import 'dart:math';

import 'account.dart';
import 'api.dart';
import 'errors.dart';
import 'inbox.dart';
import 'json.dart';
import 'mesh.dart';
import 'storage.dart';
import 'tokens.dart';

/// Shows the platform's dialog for passkeys. It takes WebAuthn's options as JSON, and returns the credential as JSON.
typedef Authenticator = Future<String> Function(String options);

/// Returns the code and the project in the [link] of an invitation, or null for any other text.
({String code, String? project})? readInvitation(String link) {
  final code = RegExp(r'#(?:.*&)?invite=([\w.-]+)(?:&|$)').firstMatch(link.trim())?[1];
  return code == null ? null : (code: code, project: RegExp(r'^[^#]*[?&]project=([\w-]+)').firstMatch(link)?[1]);
}

/// Who is signed in. Give it to the phone, which then has the user's ID, the device's ID and the tokens.
final class SignedIn {
  SignedIn._(PasskeySignIn signIn, this.user, this.deviceId) : _source = _Source(signIn, user, deviceId);

  final String user;

  /// The tokens work only with this ID.
  final String deviceId;
  final _Source _source;

  /// Is a [TokenSource], as for requests to the app's own backend.
  Future<String?> token({required bool renew}) => _source.token(renew: renew);
}

/// Returns the tokens of [signedIn], or else those of [token]. Throws [ArgumentError] if there are both.
Tokens tokensOf(TokenSource? token, SignedIn? signedIn) {
  if (signedIn == null) return Tokens(token);
  if (token != null) throw ArgumentError('takes the place of the argument token', 'signedIn');
  return Tokens.renewing(signedIn._source);
}

/// Signs a device in with a passkey, and keeps its tokens. They are renewed while a phone or an [Api] uses them.
///
/// Methods throw [ApiException], or what their [Authenticator] throws, unless they say otherwise.
final class PasskeySignIn {
  /// * With the [urls] and the [storage] of a phone, the nodes that it has seen are asked too.
  /// * Without [project] users sign in to the default one.
  /// * [deviceId] is the same for the life of the installation. The default is a random one, which is stored.
  /// * [deviceName] is what the user's list of devices and passkeys shows.
  /// * [path] is where the routes are.
  ///
  /// Throws [ArgumentError] for a wrong URL.
  PasskeySignIn({
    required List<Uri> urls,
    required Storage storage,
    this.project,
    String? deviceId,
    this.deviceName,
    this.path = _defaultPath,
  }) : _urls = [...urls],
       _storage = storage,
       _deviceId = deviceId,
       _name = ['meridian.signin', ?project, if (path != _defaultPath) path].join('.') {
    _mesh();
  }

  static const _defaultPath = '/v1/sign-in';

  final String? project;
  final String? deviceName;
  final String path;
  final List<Uri> _urls;
  final Storage _storage;
  final String? _deviceId;
  final String _name;
  final _changes = StreamController<SignedIn?>.broadcast();
  SignedIn? _current;

  /// What was read or written last.
  _Kept? _seen;

  /// What the storage has refused. It holds while the storage has the refresh token `over`.
  ({String? over, _Kept? kept})? _unsaved;
  Future<void> _last = Future.value();
  Future<_Kept?>? _renewal;
  int _failures = 0;
  ({DateTime at, Duration pause})? _failed;

  /// Who is signed in, once [restore], [register] or [signIn] has returned. It stays the same across renewals.
  SignedIn? get current => _current;

  /// Tells when the device is signed in or out, also by another device.
  Stream<SignedIn?> get changes => _changes.stream;

  /// Returns the sign-in of an earlier run. It needs no network, and throws only if the storage cannot be read.
  Future<SignedIn?> restore() => _read().then((_) => _current);

  /// Says whose an invitation is, without using it up.
  Future<OpenedInvitation> invitation(String code) async =>
      OpenedInvitation.fromJson((await _post('invitation', {'code': code})).fields);

  /// Uses an invitation up: [create] makes a passkey, and the device signs in with it.
  Future<SignedIn> register(String code, Authenticator create) async =>
      _enter('register', {'code': code}, await _post('invitation', {'code': code}), create);

  /// Signs in with the passkey that the user chooses in [get].
  Future<SignedIn> signIn(Authenticator get) async => _enter('passkey', {}, await _post('challenge', {}), get);

  /// Ends the sign-in at the mesh, and deletes its tokens. The passkey stays. Call `signOut` of the phone before.
  ///
  /// It returns false if the mesh could not be told, which then lists the device until another one removes it. It
  /// never throws.
  Future<bool> signOut() async {
    try {
      if (await restore() case final own?) await apiOf(_mesh(own)).signOutDevice(own.deviceId);
      return true;
    } on ApiException catch (error) {
      return error.code == .signedOut;
    } finally {
      await forget();
    }
  }

  /// Deletes the tokens without telling the mesh. It never throws.
  Future<void> forget() => _write(null);

  /// Is new each time, so that it has the nodes that a phone has stored meanwhile.
  Mesh _mesh([SignedIn? signedIn]) => Mesh(_urls, tokensOf(null, signedIn), storage: _storage);

  Future<Json> _post(String verb, Map<String, Object?> body, {String? key}) =>
      _mesh().request('POST', '$path/$verb', query: {'project': project}, body: body, key: key, open: true);

  Future<SignedIn> _enter(String verb, Map<String, Object?> body, Json asked, Authenticator authenticator) async {
    final credential = Json.parse(await authenticator(jsonEncode(asked.fields['options'])));
    if (credential == null) throw const ApiException(.invalid, 'the authenticator has returned no JSON object');
    final slot = Slot(_storage, 'meridian.device');
    final stored = _deviceId ?? await slot.read();
    final device = stored is String ? stored : randomId();
    if (device != stored) await slot.write(device);
    final proof = {'credential': credential.fields, 'device': device, 'device_name': ?deviceName};
    final kept = _Kept.received(await _post(verb, {...body, ...proof}));
    await _write(kept);
    _failures = 0;
    _failed = null;
    return _current ?? SignedIn._(this, kept.user, kept.device);
  }

  /// Returns the tokens to use. It never throws: a renewal that fails leaves the access token valid.
  Future<_Kept?> _renewIfDue(_Kept kept) async {
    if (kept.age < 0.5) return kept;
    if (_failed case (:final at, :final pause) when DateTime.now().difference(at).abs() < pause) return kept;
    return _renew(kept).onError<ApiException>((_, _) => kept);
  }

  /// Returns the tokens that follow [stale], or null if the device is signed out. All who ask meanwhile share it.
  Future<_Kept?> _renew(_Kept stale) => _renewal ??= _refresh(stale).whenComplete(() => _renewal = null);

  Future<_Kept?> _refresh(_Kept stale) async {
    final kept = await _read();
    if (kept == null || kept.token != stale.token) return kept; // Another isolate was first.
    _Kept? next;
    try {
      next = _Kept.received(await _post('refresh', {'refresh_token': kept.refreshToken}, key: kept.key));
    } on ApiException catch (error) {
      if (error.code != .signedOut) {
        _failed = (at: DateTime.now(), pause: spread(Duration(seconds: min(15 << min(_failures++, 5), 300))));
        rethrow;
      }
    }
    _failures = 0;
    _failed = null;
    final now = await _read();
    if (now?.refreshToken != kept.refreshToken) return now; // The user has signed out meanwhile, or in again.
    await _write(next, used: kept);
    return next;
  }

  /// It throws, because a storage that is locked for now must not sign the user out.
  Future<_Kept?> _stored() async {
    try {
      return _Kept.of(Json.parse(await _storage.read(_name) ?? ''));
    } on Object catch (error) {
      throw ApiException(.unreachable, 'the storage cannot be read: $error', hint: 'try again in a moment');
    }
  }

  Future<_Kept?> _read() => _inTurn(() async {
    final stored = await _stored();
    if (_unsaved case (:final over, :final kept) when over == stored?.refreshToken) return _show(kept);
    _unsaved = null;
    return _show(stored);
  });

  /// [used] are the tokens that were exchanged for [kept]. It never throws.
  Future<void> _write(_Kept? kept, {_Kept? used}) => _inTurn(() async {
    try {
      await (kept == null ? _storage.delete(_name) : _storage.write(_name, jsonEncode(kept.json.fields)));
      _unsaved = null;
    } on Object {
      final over = (await _stored().catchError((Object _) => used))?.refreshToken;
      // The stored refresh token can be repeated only until its successor is used. So that is dropped, and the next
      // run is still signed in.
      _unsaved = (over: over, kept: used != null && used.refreshToken == over ? kept?.renewedBy(used) : kept);
    }
    _show(kept);
  });

  /// Keeps the order of reads and writes in a storage that answers later.
  Future<T> _inTurn<T>(Future<T> Function() step) {
    final result = _last.then((_) => step());
    _last = result.then<void>((_) {}, onError: (Object _) {});
    return result;
  }

  _Kept? _show(_Kept? kept) {
    if (kept?.user != _current?.user || kept?.device != _current?.deviceId) {
      _changes.add(_current = kept == null ? null : SignedIn._(this, kept.user, kept.device));
    }
    return _seen = kept;
  }
}

/// The tokens of one user. It gives none of another who signs in later.
final class _Source implements RenewingSource {
  _Source(this._signIn, this._user, this._device);

  final PasskeySignIn _signIn;
  final String _user;
  final String _device;

  _Kept? _own(_Kept? kept) => kept?.user == _user && kept?.device == _device ? kept : null;

  /// The last tokens go on working while the storage is locked.
  Future<_Kept?> _read() async =>
      _own(await _signIn._read().onError<ApiException>((error, _) => _signIn._seen ?? (throw error)));

  @override
  Future<String?> token({required bool renew, String? refused}) async {
    final kept = await _read();
    if (kept == null) return null;
    if (renew && kept.token == (refused ?? kept.token)) return _own(await _signIn._renew(kept))?.token;
    final renewed = _signIn._renewIfDue(kept);
    return kept.age < 1 ? kept.token : _own(await renewed)?.token;
  }

  @override
  void keepFresh() {
    if (_own(_signIn._seen) case final kept?) unawaited(_signIn._renewIfDue(kept));
  }

  /// Another token than the present one may be of this sign-in, or of one that it has replaced. The mesh knows.
  @override
  void signedOut(String token) => _read().then<void>((kept) async {
    if (kept != null) await (kept.token == token ? _signIn.forget() : _signIn._renew(kept));
  }).ignore();
}

/// A node's tokens, with what the device adds.
extension type _Kept._(Json json) {
  /// Throws [ApiException] for an answer that is no node's, which must not replace good tokens.
  factory _Kept.received(Json answer) =>
      of(Json({...answer.fields, 'key': randomId(), 'at': DateTime.now().millisecondsSinceEpoch})) ??
      (throw const ApiException(.unreachable, 'the answer has no tokens', hint: 'check the connection'));

  static _Kept? of(Json? json) =>
      json != null &&
          ['token', 'refresh_token', 'user', 'device', 'key'].every((name) => json.text(name)?.isNotEmpty ?? false) &&
          (json.integer('expires_in') ?? 0) > 0 &&
          json.integer('at') != null
      ? _Kept._(json)
      : null;

  String get token => json.text('token')!;

  String get refreshToken => json.text('refresh_token')!;

  String get user => json.text('user')!;

  String get device => json.text('device')!;

  /// The Idempotency-Key for [refreshToken]. With it a node repeats an answer that was lost; without it the node would
  /// take the token for a copy.
  String get key => json.text('key')!;

  /// The part of the access token's life that has passed. A clock that was set back does not keep it young.
  double get age =>
      (DateTime.now().millisecondsSinceEpoch - json.integer('at')!).abs() / 1000 / json.integer('expires_in')!;

  /// Returns these tokens with the refresh token of [other].
  _Kept renewedBy(_Kept other) =>
      _Kept._(Json({...json.fields, 'refresh_token': other.refreshToken, 'key': other.key}));
}
