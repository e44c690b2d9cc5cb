// Runs the tests of what the scenarios cannot cause.
import 'dart:async';
import 'dart:io';

import 'encryption.dart' as encryption;
import 'keys.dart' as keys;
import 'parsing.dart' as parsing;
import 'passkeys.dart' as passkeys;
import 'phone.dart' as phone;

/// Only a hang reaches it.
const patience = Duration(minutes: 2);

Future<void> main() async {
  final tests = {...keys.tests, ...encryption.tests, ...parsing.tests, ...phone.tests, ...passkeys.tests};
  for (final MapEntry(key: name, value: test) in tests.entries) {
    try {
      await Future.sync(test).timeout(patience);
    } on Object catch (error, stack) {
      stderr.writeln('FAIL $name\n$error\n$stack');
      exit(1);
    }
  }
  print('${tests.length} tests passed');
}
