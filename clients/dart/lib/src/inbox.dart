// The WebSocket of this device. It connects again at the best node that answers, acknowledges events, and passes
// each on once.
import 'dart:async';
import 'dart:convert';
import 'dart:io';
import 'dart:math';

import 'errors.dart';
import 'http.dart';
import 'json.dart';
import 'mesh.dart';

/// [refused] follows a connection that never opened. After [signedOut] and [erased] the inbox has stopped.
enum InboxState { open, closed, refused, signedOut, erased }

const _pingEvery = Duration(seconds: 20);
const _answerWithin = Duration(seconds: 5);
const _maxRemembered = 1000;
const _tokenExpired = 4401;
const _signedOut = 4403;
const _erased = 4410;

final _random = Random();

/// Returns a time between [least] and twice that, so that many devices do not ask together.
Duration spread(Duration least) => least * (1 + _random.nextDouble());

/// Returns the pause after some [failures] in a row.
Duration pauseAfter(int failures) => spread(Duration(milliseconds: min(100 << min(failures, 8), 15000)));

final class Inbox {
  Inbox(this._mesh, this._device, {required bool away, required this.onMessage, required this.onState}) : _away = away {
    unawaited(_connect());
  }

  final void Function(Json message) onMessage;
  final void Function(InboxState state) onState;
  final Mesh _mesh;
  final String _device;
  final _seen = <String>{};
  bool _away;

  /// Makes the present connection. Closing it ends a handshake that is under way.
  HttpClient? _client;
  WebSocket? _socket;
  Timer? _timer;
  int _failures = 0;

  /// Grows with every connection that is given up, which ends what was under way for it.
  int _attempt = 0;
  bool _stopped = false;

  void stop() {
    _stopped = true;
    _drop();
  }

  /// Tells whether the user has turned away from the device, and makes sure that the node still answers.
  set away(bool away) {
    _away = away;
    _client == null ? reconnect() : _check();
  }

  /// Connects anew at once, because a connection does not survive the network that it was made in.
  void reconnect() {
    if (_stopped) return;
    _drop();
    _failures = 0;
    onState(.closed);
    unawaited(_connect(() => _mesh.failOver().then((_) => _mesh.locate())));
  }

  Future<void> _connect([Future<void> Function()? before]) async {
    final attempt = _attempt;
    final String? token;
    try {
      await before?.call();
      token = await _mesh.tokens.get();
    } on ApiException catch (error) {
      if (attempt == _attempt) _failed(error.isTemporary ? .closed : .refused);
      return;
    }
    if (attempt != _attempt) return;
    final base = _mesh.base;
    _after(_answerWithin, () => _failed(.refused, () => _mesh.failOver(base)));
    try {
      final socket = await WebSocket.connect(
        '${base.replaceFirst('http', 'ws')}/v1/inbox?${encodeFields({'device': _device, 'region': _mesh.region})}',
        headers: {if (token != null) 'Authorization': 'Bearer $token'},
        customClient: _client = HttpClient(),
      );
      _listen(socket, attempt, token);
    } on Object {
      // dart:io throws errors too, as for a URL that a node has listed wrongly.
      if (attempt == _attempt) _failed(.refused, () => _mesh.failOver(base));
    }
  }

  void _listen(WebSocket socket, int attempt, String? token) {
    socket
        .handleError((Object _) {})
        .listen(
          (Object? data) {
            if (attempt == _attempt && data is String) _receive(data);
          },
          onDone: () {
            if (attempt == _attempt) _closed(socket.closeCode, token);
          },
        );
    if (attempt != _attempt) return socket.close().ignore();
    _socket = socket;
    _check();
    onState(.open);
  }

  void _closed(int? code, String? token) {
    switch (code) {
      case _signedOut || _erased:
        stop();
        if (token != null) _mesh.tokens.renewing?.signedOut(token);
        onState(code == _erased ? .erased : .signedOut);
      case _tokenExpired:
        _failed(.closed, () => _mesh.tokens.renew(token));
      default:
        _failed(.closed, _mesh.failOver);
    }
  }

  void _check() {
    if (_socket == null) return;
    _mesh.tokens.renewing?.keepFresh();
    _send({'type': 'presence', 'away': _away});
    _send({'type': 'ping'});
    _after(_answerWithin, () => _failed(.closed, _mesh.failOver));
  }

  void _receive(String data) {
    final message = Json.parse(data);
    if (message == null || message.text('type') == null) return;
    _failures = 0;
    _after(_pingEvery, _check);
    if (message.text('id') case final id? when id.isNotEmpty) {
      _send({'type': 'ack', 'id': id});
      if (!_seen.add(id)) return;
      if (_seen.length > _maxRemembered) _seen.remove(_seen.first);
    }
    if (message.text('type') != 'pong') onMessage(message);
  }

  void _send(Map<String, Object?> message) {
    if (_socket?.readyState == WebSocket.open) _socket?.add(jsonEncode(message));
  }

  void _failed(InboxState how, [Future<void> Function()? before]) {
    _drop();
    _after(pauseAfter(_failures++), () => unawaited(_connect(before)));
    onState(how);
  }

  void _drop() {
    _attempt++;
    _timer?.cancel();
    _socket?.close(WebSocketStatus.normalClosure).ignore();
    _client?.close(force: true);
    _socket = null;
    _client = null;
  }

  void _after(Duration time, void Function() action) {
    _timer?.cancel();
    _timer = Timer(time, action);
  }
}
