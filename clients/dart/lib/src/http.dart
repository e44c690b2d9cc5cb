// Sends HTTP requests, each with a deadline.
import 'dart:async';
import 'dart:convert';
import 'dart:io';
import 'dart:typed_data';

import 'json.dart';

/// A server's answer. `json` is null unless the body is a JSON object, and `image` unless it is one. `roundTrip` leaves
/// out the handshakes.
typedef Reply = ({int status, Json? json, Uint8List? image, Duration roundTrip});

const _maxBodyBytes = 64 << 20;

/// Returns the HTTP URL of [path] at the node with [url].
String urlOf(String url, [String path = '']) =>
    url.replaceFirst(RegExp('^ws'), 'http').replaceFirst(RegExp(r'/*$'), path);

/// Returns the fields that are not null, as in a form or after the question mark of a URL.
String encodeFields(Map<String, Object?> fields) => [
  for (final MapEntry(:key, :value) in fields.entries)
    if (value != null) '$key=${Uri.encodeComponent('$value')}',
].join('&');

final class Http {
  _Pool? _pool;
  bool _keepAlive = false;

  /// Keeps connections open between requests, or closes them after each, so that they do not hold up the program's end.
  set keepAlive(bool keep) {
    _keepAlive = keep;
    if (!keep) reset();
  }

  /// Lets the following requests use new connections. Those that are under way go on.
  void reset() {
    _pool?.retire();
    _pool = null;
  }

  /// Returns the answer, or null if there is none in time. It follows no redirect.
  ///
  /// With [again], a request whose connection breaks is repeated once: the system closes the idle connections of an
  /// app that it suspends.
  Future<Reply?> send(
    String url, {
    String method = 'GET',
    Map<String, String> headers = const {},
    String? body,
    List<int>? upload,
    Duration timeout = const Duration(seconds: 5),
    bool again = true,
  }) async {
    final uri = Uri.tryParse(url);
    if (uri == null || uri.host.isEmpty || uri.port > 65535 || !(uri.isScheme('http') || uri.isScheme('https')))
      return null;
    final pool = (_pool ??= _Pool())..users += 1;
    if (!_keepAlive) reset();
    HttpClientRequest? request;
    var overdue = false;
    Future<Reply?> exchange() async {
      final opened = request = await pool.client.openUrl(method, uri);
      if (overdue) opened.abort();
      opened.followRedirects = false;
      headers.forEach(opened.headers.set);
      if (method != 'GET') {
        final bytes = upload ?? utf8.encode(body ?? '');
        opened
          ..contentLength = bytes.length
          ..add(bytes);
      }
      final watch = Stopwatch()..start();
      return _read(await opened.close(), watch.elapsed);
    }

    try {
      return await exchange().timeout(timeout);
    } on TimeoutException {
      overdue = true;
      request?.abort();
      if (pool == _pool) reset();
      return null;
    } on Exception {
      if (request == null || !again) return null;
      if (pool == _pool) reset();
    } finally {
      pool.release();
    }
    return send(url, method: method, headers: headers, body: body, upload: upload, timeout: timeout, again: false);
  }

  static Future<Reply?> _read(HttpClientResponse response, Duration roundTrip) async {
    final bytes = BytesBuilder(copy: false);
    await for (final chunk in response) {
      if ((bytes..add(chunk)).length > _maxBodyBytes) return null;
    }
    final image = response.headers['Content-Type']?.first.startsWith('image/') ?? false ? bytes.takeBytes() : null;
    final json = image == null ? Json.parse(utf8.decode(bytes.takeBytes(), allowMalformed: true)) : null;
    return (status: response.statusCode, json: json, image: image, roundTrip: roundTrip);
  }
}

/// Connections that close when they are retired and their last request has ended.
final class _Pool {
  final client = HttpClient();
  int users = 0;
  bool _retired = false;

  void retire() {
    _retired = true;
    if (users == 0) client.close(force: true);
  }

  void release() {
    if (--users == 0 && _retired) client.close(force: true);
  }
}
