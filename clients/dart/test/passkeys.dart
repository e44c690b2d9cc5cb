// A sign-in with a passkey against a node that rotates refresh tokens as the real ones do.
import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'package:meridian_client/meridian_client.dart';

import 'check.dart';
import 'phone.dart';

/// A storage that can be full or locked, and whose tokens can grow old.
final class Disk implements Storage {
  final items = <String, String>{};
  bool full = false;
  bool locked = false;

  @override
  String? read(String name) => locked ? throw StateError('locked') : items[name];

  @override
  void write(String name, String value) => full ? throw StateError('full') : items[name] = value;

  @override
  void delete(String name) => items.remove(name);

  void age(int hours) {
    final kept = jsonDecode(items['meridian.signin']!) as Fields;
    items['meridian.signin'] = jsonEncode({...kept, 'at': (kept['at']! as int) - hours * 3600000});
  }
}

/// The node takes a used refresh token only with the same key, as a real one does after 30 s.
final class World {
  final disk = Disk();
  late final Node node;
  String user = 'ada';
  Fields proof = {};
  int generation = 0;
  int refreshes = 0;
  String? key;
  bool ended = false;
  final expired = <String>{};

  /// Stands between the device and the node for refreshes.
  FutureOr<Object?> Function(HttpRequest request, Object? Function() answer) network = (_, answer) => answer();

  PasskeySignIn newRun() => PasskeySignIn(urls: [node.url], storage: disk, deviceName: 'Phone');

  Fields get _tokens => {
    'token': 'access$generation',
    'expires_in': 12 * 3600,
    'refresh_token': '$generation',
    'user': user,
    'device': proof['device'],
  };

  Future<Object?> answer(HttpRequest request) async {
    final text = await utf8.decodeStream(request);
    final body = text.isEmpty ? <String, Object?>{} : jsonDecode(text) as Fields;
    switch (request.uri.pathSegments.last) {
      case 'invitation' || 'challenge':
        return {
          'options': {'challenge': 'c'},
        };
      case 'register' || 'passkey':
        proof = body;
        generation += 100;
        return _tokens;
      case 'refresh':
        refreshes++;
        return network(request, () => _refresh(request, int.parse(body['refresh_token']! as String)));
    }
    final token = request.headers.value('Authorization')?.substring(7);
    if (token == null || expired.contains(token)) return refuse(request, 401, 'unauthorized');
    return ended ? refuse(request, 403, 'signed_out') : {'id': user};
  }

  Fields _refresh(HttpRequest request, int sent) {
    final sentKey = request.headers.value('Idempotency-Key');
    if (sent == generation) {
      generation++;
      key = sentKey;
    } else if (sent + 1 != generation || sentKey == null || sentKey != key) {
      ended = true;
    }
    return ended ? refuse(request, 403, 'signed_out') : _tokens;
  }

  /// Returns a phone, and the node's end of its inbox.
  Future<(Phone, WebSocket)> phoneOf(SignedIn signedIn) async {
    final phone = Phone(urls: [node.url], storage: disk, signedIn: signedIn);
    await phone.start();
    await node.inboxes.moveNext();
    await phone.states.firstWhere((state) => state.status == .online);
    return (phone, node.inboxes.current.$1);
  }
}

Fields refuse(HttpRequest request, int status, String code) {
  request.response.statusCode = status;
  return {'code': code, 'error': code};
}

Future<String> echo(String options) async => '{"for": $options}';

Future<void> until(FutureOr<bool> Function() done) async {
  while (!await done()) await Future<void>.delayed(const Duration(milliseconds: 5));
}

/// Runs a test with a device that has registered.
Future<void> Function() registered(Future<void> Function(World w, PasskeySignIn signIn, SignedIn ada) test) =>
    () async {
      final w = World();
      w.node = await Node.start(w.answer);
      final signIn = w.newRun();
      await test(w, signIn, await signIn.register('code', echo));
      await w.node.close();
    };

final Tests tests = {
  'passkeys: the link of an invitation is read': () {
    expect(readInvitation('https://a/?project=acme#invite=ab.c-_d\n') == (code: 'ab.c-_d', project: 'acme'), true);
    expect(['https://a/?invite=ab', 'https://a/#invite='].map(readInvitation).toList(), [null, null]);
  },
  'passkeys: the installation keeps its ID, and a phone takes no other': registered((w, signIn, ada) async {
    expect(w.proof, {
      'code': 'code',
      'credential': {
        'for': {'challenge': 'c'},
      },
      'device': ada.deviceId,
      'device_name': 'Phone',
    });
    expect([await signIn.signOut(), w.node.requests.last], [true, 'DELETE /v1/devices/${ada.deviceId}']);
    expect([signIn.current, await w.newRun().restore()], [null, null]);
    expect((await w.newRun().signIn(echo)).deviceId, ada.deviceId);
    await thrown<ArgumentError>(() => Phone(urls: [w.node.url], signedIn: ada, deviceId: 'other'));
  }),
  'passkeys: a phone gets no token of a user who signs in later': registered((w, _, ada) async {
    w.user = 'bob';
    await w.newRun().signIn(echo);
    expect([await ada.token(renew: false), await ada.token(renew: true)], [null, null]);
  }),
  'passkeys: half the lifetime renews in the background, and all of it first': registered((w, _, ada) async {
    w.disk.age(5);
    expect([await ada.token(renew: false), w.refreshes], ['access100', 0]);
    w.disk.age(2);
    expect(await ada.token(renew: false), 'access100');
    await until(() async => await ada.token(renew: false) == 'access101');
    for (final (hours, token) in [(720, 'access102'), (-720, 'access103')]) {
      w.disk.age(hours);
      expect(await (await w.newRun().restore())!.token(renew: false), token);
    }
  }),
  'passkeys: an open inbox renews without a request': registered((w, signIn, ada) async {
    final (phone, _) = await w.phoneOf(ada);
    await until(() => w.node.requests.contains('GET /v1/calls'));
    w.disk.age(7);
    await signIn.restore();
    phone.away = true;
    await until(() => w.disk.items['meridian.signin']!.contains('access101'));
    phone.dispose();
  }),
  'passkeys: a lost answer is repeated after a restart': registered((w, _, ada) async {
    w.network = (request, answer) {
      answer();
      return request.response.detachSocket(writeHeaders: false);
    };
    expect((await thrown<ApiException>(() => ada.token(renew: true))).code, 'unreachable');
    w.network = (_, answer) => answer();
    expect(await (await w.newRun().restore())!.token(renew: true), 'access101');
  }),
  'passkeys: a failure keeps the access token, and is not repeated at once': registered((w, _, _) async {
    w.disk.age(13);
    for (final (status, code) in [(429, 'too_many'), (500, 'internal'), (503, 'database_away'), (200, 'of a proxy')]) {
      w
        ..network = ((request, _) => refuse(request, status, code))
        ..refreshes = 0;
      final ada = (await w.newRun().restore())!;
      expect(
        [await ada.token(renew: false), await ada.token(renew: false), w.refreshes],
        ['access100', 'access100', 1],
      );
    }
  }),
  'passkeys: a node that the phone has learned of renews': registered((w, _, _) async {
    final away = await Node.start((_) => '<html>');
    w.disk.items['meridian.nodes'] = jsonEncode({
      'urls': '${away.url}',
      'nodes': ['${w.node.url}'],
    });
    expect(await (await PasskeySignIn(urls: [away.url], storage: w.disk).restore())!.token(renew: true), 'access101');
    await away.close();
  }),
  'passkeys: requests that are refused together share one renewal': registered((w, _, ada) async {
    w.expired.add('access100');
    final api = Api(urls: [w.node.url], signedIn: ada);
    await Future.wait([api.me(), api.me(), api.me()]);
    expect(w.refreshes, 1);
  }),
  'passkeys: a slow isolate does not bring back a used token': registered((w, _, ada) async {
    final held = Completer<void>();
    w.network = (_, answer) {
      final tokens = answer();
      return w.refreshes == 1 ? held.future.then((_) => tokens) : tokens;
    };
    final slow = (await w.newRun().restore())!.token(renew: true);
    await until(() => w.refreshes == 1);
    expect([await ada.token(renew: true), await ada.token(renew: true)], ['access101', 'access102']);
    held.complete();
    expect([await slow, await ada.token(renew: true)], ['access102', 'access103']);
  }),
  'passkeys: a full or a locked storage signs nobody out': registered((w, _, ada) async {
    w.disk.full = true;
    expect([await ada.token(renew: true), await ada.token(renew: true)], ['access101', 'access101']);
    w.disk.locked = true;
    expect(await ada.token(renew: false), 'access101');
    expect((await thrown<ApiException>(w.newRun().restore)).isTemporary, true);
    w.disk.full = w.disk.locked = false;
    expect(await (await w.newRun().restore())!.token(renew: true), 'access101');
  }),
  for (final how in ['a renewal', 'a request', 'the inbox', 'an inbox with an earlier token'])
    'passkeys: $how tells of a sign-out': registered((w, signIn, ada) async {
      final (phone, inbox) = await w.phoneOf(ada);
      await until(() => w.node.requests.contains('GET /v1/calls'));
      if (how.contains('earlier')) await ada.token(renew: true);
      final told = signIn.changes.first;
      w.ended = how != 'the inbox';
      await switch (how) {
        'a renewal' => ada.token(renew: true),
        'a request' => thrown<ApiException>(phone.api.me),
        _ => inbox.close(4403),
      };
      expect([await told, w.disk.items['meridian.signin']], [null, null]);
      phone.dispose();
    }),
  'passkeys: a sign-out without a network deletes the tokens': registered((w, signIn, _) async {
    await w.node.close();
    expect(
      [await signIn.signOut(), w.disk.items.keys.toList()],
      [
        false,
        ['meridian.device'],
      ],
    );
  }),
};
