// Measures the edges that the mesh has marked, and orders a list by the results. All numbers are milliseconds.
import 'dart:async';
import 'dart:math';

import 'edges.dart';
import 'http.dart';
import 'memory.dart';

/// A client goes at most this far out of its way for a room, or to avoid load. It is roomReach of package geo.
const _reach = 40;

/// Edges that differ by less keep the mesh's order.
const _tie = 10;

/// An edge's first answer takes a round trip each for TCP, TLS and the request, and this time for all else.
const _setup = 50;

/// After the best edge has answered, the choice waits at most one round trip to it and this time.
const _wait = 50;

/// Stale figures are measured again so much later, to take nothing from a join.
const _afterJoin = Duration(seconds: 3);

final class Probe {
  Probe(this._http, this._figures);

  final Http _http;
  final Figures _figures;
  Future<void>? _running;
  Timer? _later;

  /// Orders a list by what is remembered of its network. The nodes of a region share the figure of its marked edge.
  /// Edges without a figure follow in the mesh's order.
  List<Edge> order(EdgeList list) {
    int rtt(Edge e) => _figures.recall(list.network, e.region) ?? 0;
    double sum(Edge e) => rtt(e) + e.extraMs;
    final left = list.edges.where((e) => list.network.isNotEmpty && e.probe && rtt(e) > 0).toList();
    final first = <Edge>[];
    while (left.isNotEmpty) {
      final nearest = left.map(rtt).reduce(min);
      final near = left.where((e) => rtt(e) <= nearest + _reach);
      final least = near.map(sum).reduce(min);
      final best = near.firstWhere((e) => sum(e) - least < _tie, orElse: () => near.first);
      first.addAll(
        list.edges.where((e) => e.region == best.region && !e.draining && !e.full).map((e) => e.measured(rtt(e))),
      );
      left.removeWhere((e) => e.region == best.region);
    }
    final placed = {for (final e in first) e.url};
    return [...first, ...list.edges.where((e) => !placed.contains(e.url))];
  }

  /// Measures the marked edges of a list. It waits only if the network or one of the regions is new.
  Future<void> measure(EdgeList list) async {
    final network = list.network;
    final marked = list.edges.where((e) => network.isNotEmpty && e.probe).toList();
    bool isNew() => marked.any((e) => _figures.recall(network, e.region) == null);
    await _figures.loaded;
    if (isNew()) await _running;
    if (isNew()) return _running = _race(marked, network);
    if (marked.every((e) => _figures.isFresh(network, e.region))) return;
    cancel();
    _later = Timer(_afterJoin, () => unawaited(_race(marked, network)));
  }

  /// Drops a measurement that has not begun.
  void cancel() => _later?.cancel();

  /// Measures edges at once. It ends when none that has yet to answer can be the best, or waiting would cost too much.
  Future<void> _race(List<Edge> edges, String network) {
    final watch = Stopwatch()..start();
    final decided = Completer<void>();
    final answeredAt = <String, int>{};
    final waiting = [...edges];
    Timer? timer;

    // The next call does not wait for the silent edges either. If all are silent, the device is offline, which says
    // nothing of its network.
    void finish() {
      for (final e in edges.where((e) => answeredAt.isNotEmpty && !answeredAt.containsKey(e.url))) {
        if (!waiting.contains(e) || _figures.recall(network, e.region) == null) _figures.remember(network, e.region, 0);
      }
      if (!decided.isCompleted) decided.complete();
    }

    void review(Edge edge) {
      waiting.remove(edge);
      timer?.cancel();
      if (waiting.isEmpty) return finish();
      final best = order((
        edges: edges.where((e) => answeredAt.containsKey(e.url)).toList(),
        network: network,
      )).firstOrNull;
      if (best == null) return;
      final rtt = _figures.recall(network, best.region) ?? 0;
      // The mesh's first choice wins a tie, and gets as much time as firstReady gives it.
      final favourite = waiting.first == edges.first;
      final lead = waiting.map((e) => best.extraMs - e.extraMs + (favourite ? _tie : 0)).reduce(max);
      final slowestWinner = rtt + lead.clamp(-_reach, _reach).round();
      final limit = answeredAt[best.url]! + max<int>(rtt + _wait, favourite ? patience.inMilliseconds : 0);
      timer = Timer(Duration(milliseconds: min<int>(3 * slowestWinner + _setup, limit)) - watch.elapsed, finish);
    }

    Future<void> ask(Edge edge) async {
      int? least;
      for (var attempt = 0; attempt < 2; attempt++) {
        final ms = (await askReady(_http, edge.base))?.inMilliseconds;
        if (ms == null) return review(edge);
        least = min<int>(ms, least ?? ms);
        answeredAt[edge.url] ??= watch.elapsedMilliseconds;
        _figures.remember(network, edge.region, max(least, 1));
        review(edge);
      }
    }

    for (final edge in edges) {
      unawaited(ask(edge));
    }
    return decided.future;
  }
}
