// The way to a mesh: which node is asked, and which one next when that fails.
import 'dart:convert';

import 'edges.dart';
import 'errors.dart';
import 'http.dart';
import 'json.dart';
import 'memory.dart';
import 'probe.dart';
import 'storage.dart';
import 'tokens.dart';
import 'value.dart';

/// What LiveKit's SDK needs for the room of a call: `room.connect(url, token)`.
final class Connection with Value {
  Connection({required this.url, required this.token, Iterable<Edge> edges = const []})
    : edges = List.unmodifiable(edges);

  final String url;
  final String token;

  /// The edges to move to, best first.
  final List<Edge> edges;

  @override
  List<Object?> get parts => [url, token, edges];

  @override
  String toString() => 'Connection($url)';
}

/// A node needs up to six seconds to find the successor of a node that has failed.
const _timeout = Duration(seconds: 8);

/// As long as a node waits for a photo.
const _uploadTimeout = Duration(minutes: 1);
const _repeatAfter = Duration(milliseconds: 500);
const _maxRepeats = 8;

String callPath(String id, [String? verb]) => ['/v1/calls', Uri.encodeComponent(id), ?verb].join('/');

final class Mesh {
  /// Throws [ArgumentError] for a wrong URL.
  Mesh(List<Uri> urls, this.tokens, {this.region, Storage? storage}) : _seeds = urls.map(_seed).toList() {
    if (urls.isEmpty)
      throw ArgumentError("name the mesh, or one of its nodes, as in Uri.parse('https://call.example.org')", 'urls');
    base = _seeds.first;
    _probe = Probe(http, Figures(Slot(storage ?? MemoryStorage(), 'meridian.edges')));
    _known = Slot(storage ?? MemoryStorage(), 'meridian.nodes');
  }

  final Tokens tokens;
  final String? region;
  final http = Http();

  /// The URL of the node that is asked now, without a slash at its end.
  late String base;
  final List<String> _seeds;
  late final Probe _probe;
  EdgeList _list = (edges: const [], network: '');
  bool _active = false;
  late final Slot _known;

  /// The nodes of the last run, until one has given the present list. Those that other URLs have led to may belong to
  /// another mesh, and must get no token.
  List<String> _former = const [];
  late final Future<void> _recalled = _known.read().then((stored) {
    if (Json.of(stored) case final json? when json.text('urls') == _seeds.join(' ')) _former = json.texts('nodes');
  });

  static String _seed(Uri url) {
    if (const {'http', 'https', 'ws', 'wss'}.contains(url.scheme) &&
        url.host.isNotEmpty &&
        !url.hasQuery &&
        !url.hasFragment) {
      return urlOf('$url');
    }
    throw ArgumentError.value('$url', 'urls', 'is not the URL of a node: write it as https://call.example.org');
  }

  /// Only an active mesh keeps connections open and measures in the background.
  set active(bool active) {
    http.keepAlive = _active = active;
    if (!active) _probe.cancel();
  }

  /// The edges that take clients, best first.
  List<Edge> get edges {
    final all = _probe.order(_list).where((e) => !e.draining);
    return [...all.where((e) => e.region == region), ...all.where((e) => e.region != region)];
  }

  /// The URLs of all known nodes, best first.
  List<String> get bases => {...edges.map((e) => e.base), ..._seeds, ..._former}.toList();

  /// Gets the list of edges, measures them, and turns to the best.
  Future<void> locate() async {
    if (await refresh()) base = bases.first;
  }

  /// Is [locate] without leaving the present node. Returns whether a node has answered.
  Future<bool> refresh() async {
    final EdgeList list;
    try {
      list = listIn(await request('GET', '/v1/edges', open: true));
    } on ApiException {
      return false;
    }
    if (list.edges.isEmpty) return false;
    final next = region == null ? list : (edges: list.edges, network: '');
    await _probe.measure(next);
    if (!_active) _probe.cancel();
    _list = next;
    _former = const [];
    _known.write({'urls': _seeds.join(' '), 'nodes': bases}).ignore();
    return true;
  }

  /// Turns to the best node that answers. A [suspect] comes last.
  Future<void> failOver([String? suspect]) async {
    final all = bases;
    final after = suspect == null ? 0 : all.indexOf(suspect) + 1;
    final order = [...all.skip(after), ...all.take(after)];
    base = (order.length > 1 ? await firstReady(http, order) : null) ?? order.first;
  }

  /// Returns the connection in an answer or a ring, if it has one. The mesh has chosen its edge. Only if this device
  /// has measured another region to be the best does it spend a request on the list for that room.
  Future<Connection?> connectionIn(Json? json) async {
    final (url, token) = (json?.text('server_url') ?? '', json?.text('participant_token') ?? '');
    if (url.isEmpty || token.isEmpty) return null;
    final known = edges;
    final chosen = known.where((e) => e.url == url).firstOrNull;
    if (known.firstOrNull case Edge(roundTrip: _?, :final region) when region != chosen?.region) {
      final reply = await http.send('$base/v1/edges', headers: {'Authorization': 'Bearer $token'});
      final forRoom = _probe.order(listIn(reply?.json));
      if (forRoom.isNotEmpty) return Connection(url: forRoom.first.url, token: token, edges: forRoom);
    }
    return Connection(url: url, token: token, edges: known);
  }

  /// Sends a request to one node after the other until one decides it. A refused token is renewed once.
  ///
  /// A request that would take effect twice if it were repeated needs [once], or its own [key]. An [open] route takes
  /// no token, and [token] takes the place of the user's. [upload] takes the place of [body]. With [image] the answer
  /// is one, and is returned in the field `image`. Throws [ApiException].
  Future<Json> request(
    String method,
    String path, {
    Map<String, Object?> query = const {},
    Map<String, Object?>? body,
    List<int>? upload,
    bool image = false,
    bool once = false,
    String? key,
    bool open = false,
    String? token,
  }) async {
    final fields = encodeFields(query);
    final target = fields.isEmpty ? path : '$path?$fields';
    final text = body == null ? null : jsonEncode(body);
    final headers = {
      if (text != null) 'Content-Type': 'application/json',
      if (once || key != null) 'Idempotency-Key': key ?? randomId(),
    };
    Future<Json> send(String? token) =>
        _send(method, target, {...headers, if (token != null) 'Authorization': 'Bearer $token'}, text, upload, image);
    Future<Json> sendAsUser(String? token) => send(token).onError<ApiException>((error, _) {
      if (error.code == .signedOut && token != null) tokens.renewing?.signedOut(token);
      throw error;
    });
    await _recalled;
    if (open || token != null) return send(token);
    token = await tokens.get();
    try {
      return await sendAsUser(token);
    } on ApiException catch (error) {
      final next = error.status == 401 ? await tokens.renew(token) : null;
      if (next == null || next == token) rethrow;
      return sendAsUser(next);
    }
  }

  Future<Json> _send(
    String method,
    String target,
    Map<String, String> headers,
    String? body,
    List<int>? upload,
    bool image,
  ) async {
    final timeout = upload == null ? _timeout : _uploadTimeout;
    var problem = const ApiException(.unreachable, 'no node answers', hint: 'check the connection');
    final first = base;
    for (final node in {first, ...bases}) {
      Future<Reply?> ask() =>
          http.send(node + target, method: method, headers: headers, body: body, upload: upload, timeout: timeout);
      var reply = await ask();
      // The node may still work on the same request, whose answer was lost.
      for (var n = 0; n < _maxRepeats && reply?.json?.text('code') == 'in_progress'; n++) {
        reply = await Future.delayed(_repeatAfter, ask);
      }
      if (reply == null) continue;
      final content = image ? (reply.image == null ? null : Json({'image': reply.image})) : reply.json;
      final answer = reply.status == 204 ? const Json({}) : (reply.status < 300 ? content : null);
      final refusal = answer == null ? _refusalIn(reply) : null;
      problem = refusal ?? problem;
      // The page of a proxy or of a hotel's network is neither an answer nor a refusal.
      if (answer == null && (refusal == null || refusal.code == .unavailable)) continue;
      if (base == first) base = node; // A better node may have been found meanwhile.
      return answer ?? (throw problem);
    }
    throw problem;
  }

  static ApiException? _refusalIn(Reply reply) {
    final (code, error) = (reply.json?.choice('code', ErrorCode.values, ErrorCode.unknown), reply.json?.text('error'));
    if (code == null || error == null) return null;
    return ApiException(code, error, hint: reply.json?.text('hint') ?? '', status: reply.status);
  }
}
