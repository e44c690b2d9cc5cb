// The driver of clients/scenarios/README.md. It uses only what the package exports.
import 'dart:async';
import 'dart:convert';
import 'dart:io';

import 'package:meridian_client/meridian_client.dart';

import '../example/openssl.dart';

typedef Fields = Map<String, Object?>;

final phones = <Object?, Phone>{};
final storages = <Object?, Storage>{};

/// By phone: its sign-in with a passkey, the command that has created it, and who waits for a credential.
final accounts = <Object?, ({PasskeySignIn signIn, Fields created})>{};
final credentials = <Object?, Completer<String>>{};

Future<void> main() async {
  await for (final line in stdin.transform(utf8.decoder).transform(const LineSplitter())) {
    unawaited(serve(jsonDecode(line) as Fields));
  }
  await stdout.flush();
  exit(0);
}

void write(Fields line) => stdout.add(utf8.encode('${jsonEncode(line)}\n'));

Future<void> serve(Fields command) async {
  Fields answer;
  try {
    answer = {'result': await (command['do'] == 'create' ? create(command) : runSignIn(command))};
  } on Object catch (error) {
    answer = {
      'error': {'code': error is ApiException ? wire(error.code) : 'other', 'message': '$error'},
    };
  }
  // The states that the command has caused come first.
  Timer.run(() => write({'id': command['id'], ...answer}));
}

extension on Fields {
  String? text(String name) => this[name] as String?;

  bool flag(String name) => this[name] == true;

  Admission? get admission => Admission.values.asNameMap()[this['admission']];

  ListEdit? edit(String name) => switch (this[name]) {
    final Fields edit => ListEdit(add: edit.texts('add') ?? [], remove: edit.texts('remove') ?? []),
    _ => null,
  };

  List<String>? texts(String name) => switch (this[name]) {
    final String one => [one],
    final many => (many as List<Object?>?)?.cast(),
  };
}

Future<Null> create(Fields c) async {
  final urls = c.texts('urls')!.map(Uri.parse).toList();
  final storage = storages[c['storage']] ??= MemoryStorage();
  TokenSource? token;
  if (c.texts('tokens') case final tokens?) {
    var at = 0;
    var asked = 0;
    token = ({required renew}) =>
        c.flag('tokenHangs') && asked++ == 0 ? Completer<String?>().future : tokens.elementAtOrNull(renew ? ++at : at);
  }
  if (c['provider'] case final Fields p) {
    final provider = ProviderTokens(urls: urls, storage: storage);
    await provider.signIn(
      code: p.text('code')!,
      redirectUri: p.text('redirectUri')!,
      codeVerifier: p.text('codeVerifier')!,
    );
    token = provider.token;
  }
  if (c.text('deviceName') case final name?) {
    accounts[c['phone']] = (signIn: PasskeySignIn(urls: urls, storage: storage, deviceName: name), created: c);
  } else {
    open(c, token: token);
  }
}

void open(Fields c, {TokenSource? token, SignedIn? signedIn}) {
  final phone = phones[c['phone']] = Phone(
    urls: c.texts('urls')!.map(Uri.parse).toList(),
    signedIn: signedIn,
    token: token,
    user: c.text('user'),
    storage: storages[c['storage']],
    region: c.text('region'),
    crypto: c['encryption'] == 'off' ? null : const OpenSsl(),
    requireEncryption: c['encryption'] == 'required',
  );
  phone.states.listen((state) => write({'phone': c['phone'], 'state': stateJson(state)}));
  phone.messages.listen((message) {
    final type = switch (message) {
      CallMessage(:final change) => change.name,
      PresenceMessage() => 'presence',
      UnknownMessage(:final type) => type,
    };
    write({
      'phone': c['phone'],
      'message': {'type': type},
    });
  });
  phone.settings.listen((user) {
    write({
      'phone': c['phone'],
      'message': {'type': 'settings', 'settings': listsJson(user)},
    });
  });
}

Fields listsJson(User user) => {'contacts': user.contacts, 'blocked': user.blocked};

/// Runs the commands that need no phone, and passes the others on.
Future<Object?> runSignIn(Fields c) async {
  final name = c['phone'];
  late final signIn = accounts[name]!.signIn;
  late final code = readInvitation(c.text('link')!)!.code;
  Future<String> ask(String options) {
    write({'phone': name, 'options': jsonDecode(options)});
    return (credentials[name] = Completer()).future;
  }

  Fields? enter(SignedIn? who) {
    if (who == null) return null;
    if (phones[name]?.state.status case != .online && != .offline) open(accounts[name]!.created, signedIn: who);
    return {'user': who.user, 'device': who.deviceId};
  }

  switch (c['do']) {
    case 'credential':
      credentials[name]!.complete(jsonEncode(c['credential']));
      return null;
    case 'invitation':
      final opened = await signIn.invitation(code);
      return {'user': opened.user, 'name': opened.name, 'kind': wire(opened.kind)};
    case 'register':
      return enter(await signIn.register(code, ask));
    case 'signIn':
      return enter(await signIn.signIn(ask));
    case 'restore':
      return enter(await signIn.restore());
    case 'renew':
      return await signIn.current!.token(renew: true) != null;
    case 'endSignIn':
      return signIn.signOut();
    default:
      return run(phones[name]!, c);
  }
}

Future<Object?> run(Phone phone, Fields c) async {
  switch (c['do']) {
    case 'start':
      await phone.start();
    case 'stop':
      phone.stop();
    case 'signOut':
      await phone.signOut();
    case 'networkChanged':
      phone.networkChanged();
    case 'raiseHand':
      await phone.raiseHand();
    case 'endForAll':
      await phone.endForAll();
    case 'setAway':
      phone.away = c.flag('away');
    case 'call':
      await phone.call(c.texts('to')!, video: c.flag('video'), metadata: c.text('metadata'));
    case 'join':
      await phone.join(c.text('code')!, name: c.text('name'), muted: c.flag('muted'));
    case 'joinCall':
      await phone.joinCall(c.text('call')!, muted: c['muted'] as bool?);
    case 'setMuted':
      phone.setMuted(c.flag('muted'));
    case 'connectionLost':
      await phone.connectionLost();
    case 'prepare':
      await phone.prepare();
    case 'answer':
      await phone.answer(id: c.text('call'));
    case 'hangUp':
      await phone.hangUp(id: c.text('call'));
    case 'reconnect':
      return connectionJson(await phone.reconnect());
    case 'invite':
      await phone.invite(c.texts('to')!);
    case 'admit':
      await phone.admit(users: c.texts('users'));
    case 'lowerHand':
      await phone.lowerHand(users: c.texts('users'));
    case 'allowUnmute':
      await phone.allowUnmute(users: c.texts('users'));
    case 'remove':
      await phone.remove(c.texts('users')!);
    case 'promote':
      await phone.promote(c.texts('users')!);
    case 'mute':
      await phone.mute(users: c.texts('users'), keep: c.flag('keep'));
    case 'lock':
      await (c.flag('locked') ? phone.lock() : phone.unlock());
    case 'registerPush':
      await phone.registerPush(addressIn(c['address']! as Fields));
    case 'unregisterPush':
      await phone.unregisterPush();
    case 'readPush':
      return pushJson(Push.tryParse(c['payload']));
    case 'handlePush':
      final push = Push.tryParse(c['payload']);
      return (push == null ? PushResult.over : await phone.handlePush(push)).name;
    case 'demoToken':
      return phone.api.demoToken(c.text('user')!);
    case 'me':
      final me = await phone.api.me();
      return {
        'id': me.id,
        'devices': [
          for (final (:id, :service) in me.devices) {'id': id, 'service': service},
        ],
      };
    case 'history':
      return (await phone.api.history()).calls.map(recordJson).toList();
    case 'createLink':
      return linkJson(
        await phone.api.createLink(
          title: c.text('title'),
          call: c.text('call'),
          hosts: c.texts('hosts'),
          admission: c.admission,
        ),
      );
    case 'changeLink':
      return linkJson(await phone.api.changeLink(c.text('link')!, hosts: c.texts('hosts'), admission: c.admission));
    case 'editHosts':
      return linkJson(await phone.api.editHosts(c.text('link')!, c.edit('edit')!));
    case 'editLists':
      return listsJson(await phone.api.editLists(contacts: c.edit('contacts'), blocked: c.edit('blocked')));
    case 'withdrawLink':
      await phone.api.withdrawLink(c.text('link')!);
    case 'checkLink':
      final meeting = await phone.api.checkLink(c.text('code')!);
      return {'title': meeting.title, 'host_name': meeting.hostName, 'running': meeting.running};
    case 'account':
      final Account(:devices, :passkeys) = await phone.api.account();
      return {
        'devices': [
          for (final d in devices) {'id': d.id, 'name': d.name, 'passkey': d.passkey, 'current': d.current},
        ],
        'passkeys': [
          for (final p in passkeys) {'id': p.id},
        ],
      };
    case 'addDevice':
      return {'url': (await phone.api.addDevice()).url};
    case 'signOutDevice':
      await phone.api.signOutDevice(c.text('device')!);
    case 'removePasskey':
      await phone.api.removePasskey(c.text('passkey')!);
    case 'members':
      return [
        for (final m in (await phone.api.members()).users) {'user': m.user, 'name': m.name, 'photo': m.photo},
      ];
    case 'setUnlisted':
      return (await phone.api.changeSettings(unlisted: c.flag('unlisted'))).unlisted;
    case 'setPhoto':
      return (await phone.api.setPhoto(base64Decode(c.text('image')!))).photo;
    case 'photo':
      return (await phone.api.photo(c.text('user')!))?.sublist(0, 3);
    case 'removePhoto':
      await phone.api.removePhoto();
    default:
      throw UnsupportedError('${c['do']}');
  }
  return null;
}

PushAddress addressIn(Fields a) => switch (a) {
  {'service': 'apns'} => ApnsAddress(
    voipToken: a.text('voip_token'),
    token: a.text('token'),
    sandbox: a.flag('sandbox'),
  ),
  {'service': 'fcm'} => FcmAddress(a.text('token') ?? ''),
  {'endpoint': final String endpoint, 'keys': {'p256dh': final String p256dh, 'auth': final String auth}} =>
    (a['service'] == 'unifiedpush' ? WebPushAddress.unifiedPush : WebPushAddress.new)(
      endpoint: endpoint,
      p256dh: p256dh,
      auth: auth,
    ),
  _ => throw UnsupportedError('the address $a'),
};

String? wire(Enum? value) => value?.name.replaceAllMapped(RegExp('[A-Z]'), (m) => '_${m[0]!.toLowerCase()}');

Fields stateJson(PhoneState s) => {
  'status': wire(s.status),
  'user': s.user,
  if (s.call case final call?) 'call': callJson(call),
  'waiting': s.waiting.map(recordJson).toList(),
  'joinable': s.joinable.map(recordJson).toList(),
  if (s.ended case EndedCall(:final reason, :final moved, :final record, :final error))
    'ended': {
      'reason': wire(reason),
      'moved': moved,
      'record': recordJson(record),
      if (error != null) 'error': {'code': wire(error.code)},
    },
};

Fields callJson(CurrentCall call) => {
  ...switch (call) {
    DialingCall(:final to) => {'phase': 'dialing', 'to': to},
    IncomingCall(:final prepare) => {'phase': 'incoming', 'prepare': connectionJson(prepare)},
    JoiningCall(:final prepare) => {'phase': 'joining', 'prepare': connectionJson(prepare)},
    EarlyCall() => {'phase': 'early'},
    WaitingCall() => {'phase': 'waiting'},
    OutgoingCall(:final connection) => {'phase': 'outgoing', 'connection': connectionJson(connection)},
    ActiveCall(:final connection) => {'phase': 'active', 'connection': connectionJson(connection)},
  },
  'muted': call.muted,
  'record': recordJson(call.record),
  'encryption': encryptionJson(call.encryption),
};

Fields encryptionJson(Encryption e) => {
  'status': wire(e.status),
  'reason': wire(e.reason),
  'users': e.users,
  'code': e.code,
  'newDevices': e.newDevices,
  'keys': [
    for (final key in e.keys) {'index': key.index, 'passphrase': key.passphrase},
  ],
  'sendWith': e.sendWith,
  'plain': e.plain,
};

/// It reads the typed fields, so that the scenarios test them.
Fields? recordJson(Call? r) => r == null
    ? null
    : {
        'id': r.id,
        'state': wire(r.state),
        'version': r.version,
        'from': r.from,
        'video': r.video,
        'metadata': r.metadata,
        'title': r.title,
        'locked': r.locked,
        'invitations': r.invitations.map(invitationJson).toList(),
      };

Fields invitationJson(Invitation i) => {
  'user': i.user,
  'name': i.name,
  'state': wire(i.state),
  'left_at': i.leftAt?.toIso8601String(),
  'leg': i.leg,
  'dropped': i.dropped,
  'host': i.host,
  'guest': i.guest,
  'kept_muted': i.keptMuted,
  'hand_raised_at': i.handRaisedAt?.toIso8601String(),
};

Fields linkJson(MeetingLink l) => {'id': l.id, 'code': l.code, 'hosts': l.hosts, 'admission': wire(l.admission)};

Fields? connectionJson(Connection? c) => c == null ? null : {'url': c.url, 'token': c.token};

Fields? pushJson(Push? p) => p == null
    ? null
    : {
        'type': p.type.name,
        'callId': p.callId,
        'ringId': p.ringId,
        'user': p.user,
        'caller': p.caller,
        'callerName': p.callerName,
        'video': p.video,
      };
