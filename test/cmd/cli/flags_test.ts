import assert from "node:assert/strict";
import { ignoredPart } from "../../../cmd/cli/advice.ts";
import { fc } from "../../properties.ts";
import {
  booleanFlag,
  durationFlag,
  FlagError,
  type FlagValues,
  integerFlag,
  listFlag,
  parseFlags,
  textFlag,
} from "../../../cmd/cli/flags.ts";

const help = "";
const TABLE = {
  on: booleanFlag(help, true),
  off: booleanFlag(help, false),
  text: textFlag(help, "none"),
  list: listFlag(help),
  int: integerFlag(help, 3),
  wait: durationFlag(help, 1_500),
};

const DEFAULTS: FlagValues<typeof TABLE> = {
  on: true,
  off: false,
  text: "none",
  list: [],
  int: 3,
  wait: 1_500,
};

/** A command line, what it sets, and what is left. */
type Case = readonly [
  args: string[],
  values: Partial<FlagValues<typeof TABLE>>,
  rest?: string[],
];

const CASES: readonly Case[] = [
  [[], {}],
  [["-text", "a"], { text: "a" }],
  [["--text", "a"], { text: "a" }],
  [["-text=a"], { text: "a" }],
  [["--text=a=b="], { text: "a=b=" }],
  [["-text="], { text: "" }],
  [["-text", ""], { text: "" }],
  [["-text", "-offer"], { text: "-offer" }],
  [["-text=-off"], { text: "-off" }],
  [["-text", "--"], { text: "--" }],
  [["-text=a", "-text=b"], { text: "b" }],
  [["-off"], { off: true }],
  [["-on=false", "-off=T"], { on: false, off: true }],
  [["-on=0"], { on: false }],
  [["-on", "false"], {}, ["false"]],
  [["-list", "a", "-list=b", "--list", ""], {
    list: ["a", "b", ""] as never[],
  }],
  [["-int=0x10"], { int: 16 }],
  [["-int", "-5"], { int: -5 }],
  [["-int=+1_000"], { int: 1_000 }],
  [["-int=017"], { int: 15 }],
  [["-int=0o17"], { int: 15 }],
  [["-int=0b_101"], { int: 5 }],
  [["-int=0_7"], { int: 7 }],
  [["-int=0X_f"], { int: 15 }],
  [["-int=00"], { int: 0 }],
  [["-int=9223372036854775807"], { int: 2 ** 63 }],
  [["-int=-9223372036854775808"], { int: -(2 ** 63) }],
  [["-wait=1m30s"], { wait: 90_000 }],
  [["-wait=0"], { wait: 0 }],
  [["a", "-off"], {}, ["a", "-off"]],
  [["-off", "a", "-on=0"], { off: true }, ["a", "-on=0"]],
  [["-", "-off"], {}, ["-", "-off"]],
  [["--", "-off"], {}, ["-off"]],
  [["-off", "--", "--"], { off: true }, ["--"]],
  [["", "-off"], {}, ["", "-off"]],
];

Deno.test("parseFlags() reads what Go's flag package reads", () => {
  for (const [args, values, rest = []] of CASES) {
    const parsed = parseFlags(TABLE, args);
    assert.deepEqual(
      { ...parsed.values },
      { ...DEFAULTS, ...values },
      args.join(" "),
    );
    assert.deepEqual(parsed.positionals, rest, args.join(" "));
  }
});

Deno.test("parseFlags() finds flags between other arguments if it may", () => {
  const args = ["status", "-text", "a", "web", "-off", "--", "-on=0"];
  const { values, positionals, at } = parseFlags(TABLE, args, "all");
  assert.deepEqual({ ...values }, { ...DEFAULTS, text: "a", off: true });
  assert.deepEqual(positionals, ["status", "web", "-on=0"]);
  assert.equal(at, 0);
  // The last flag takes no argument that precedes it.
  assert.throws(() => parseFlags(TABLE, ["deploy", "v1", "-text"], "all"), {
    message: "flag needs an argument: -text",
  });
});

const COMPLAINTS: readonly (readonly [args: string[], line: string])[] = [
  [["-nope"], "flag provided but not defined: -nope"],
  [["--nope=1"], "flag provided but not defined: -nope"],
  [["-toString"], "flag provided but not defined: -toString"],
  [["-text"], "flag needs an argument: -text"],
  [["-off", "--list"], "flag needs an argument: -list"],
  [["-text", "-off"], "flag needs an argument: -text"],
  [["-text", "=", "a"], "flag needs an argument: -text"],
  [["-=x"], "bad flag syntax: -=x"],
  [["--=x"], "bad flag syntax: --=x"],
  [["---text"], "bad flag syntax: ---text"],
  [["-on=maybe"], 'invalid boolean value "maybe" for -on: parse error'],
  [["-on="], 'invalid boolean value "" for -on: parse error'],
  [["-off=tRUE"], 'invalid boolean value "tRUE" for -off: parse error'],
  [['-on=a"b'], 'invalid boolean value "a\\"b" for -on: parse error'],
  [["-int=x"], 'invalid value "x" for flag -int: parse error'],
  [["-int="], 'invalid value "" for flag -int: parse error'],
  [["-int=09"], 'invalid value "09" for flag -int: parse error'],
  [["-int=1__0"], 'invalid value "1__0" for flag -int: parse error'],
  [["-int=_1"], 'invalid value "_1" for flag -int: parse error'],
  [["-int=1_"], 'invalid value "1_" for flag -int: parse error'],
  [["-int=0x"], 'invalid value "0x" for flag -int: parse error'],
  [["-int=0b2"], 'invalid value "0b2" for flag -int: parse error'],
  [["-int=1.5"], 'invalid value "1.5" for flag -int: parse error'],
  [
    ["-int=9223372036854775808"],
    'invalid value "9223372036854775808" for flag -int: value out of range',
  ],
  [
    ["-int=-9223372036854775809"],
    'invalid value "-9223372036854775809" for flag -int: value out of range',
  ],
  [["-wait=5"], 'invalid value "5" for flag -wait: parse error'],
  [["-wait", "abc"], 'invalid value "abc" for flag -wait: parse error'],
  // Forms of asking for help that only the flag parser knows: no line at all.
  [["-help=1"], ""],
  [["--h="], ""],
];

Deno.test("parseFlags() reports errors in the words of Go's flag package", () => {
  for (const [args, line] of COMPLAINTS) {
    assert.throws(() => parseFlags(TABLE, args), (error: unknown) => {
      assert.ok(error instanceof FlagError);
      assert.equal(error.message, line);
      return true;
    });
  }
});

Deno.test("parseFlags() names the flags that an unknown one begins or continues", () => {
  const table = {
    "config-dir": TABLE.text,
    "config-file": TABLE.text,
    "bind": TABLE.text,
  };
  for (
    const [flag, remedy] of [
      ["-config=/etc", "Did you mean -config-dir or -config-file?"],
      ["-bind-addr=::1", "Did you mean -bind?"],
      ["-other", ""],
      // This table has no -format.
      ["-json", ""],
    ] as const
  ) {
    assert.throws(() => parseFlags(table, [flag]), { remedy });
  }
});

/** One value for a flag of the table, with what it is read as. */
const givenFlag = fc.oneof(
  fc.record({ name: fc.constantFrom("text", "list"), text: fc.string() }),
  fc.record({
    name: fc.constant("int"),
    text: fc.maxSafeInteger().map(String),
  }),
  fc.record({
    name: fc.constantFrom("on", "off"),
    text: fc.constantFrom("true", "false"),
  }),
  fc.record({
    name: fc.constant("wait"),
    text: fc.nat().map((ms) => `${ms}ms`),
  }),
).filter(({ text }) => !/^[\u00ab\u00bb\u2018-\u201f]/.test(text));

Deno.test("parseFlags() reads what was written, with = or as the next argument", async () => {
  await fc.assert(fc.property(
    fc.array(fc.tuple(givenFlag, fc.constantFrom("-", "--"), fc.boolean())),
    fc.array(fc.string()),
    (flags, rest) => {
      const args = flags.flatMap(([{ name, text }, dashes, isSeparate]) =>
        isSeparate && ["text", "list"].includes(name) && !/^[-=]/.test(text)
          ? [`${dashes}${name}`, text]
          : [`${dashes}${name}=${text}`]
      );
      const parsed = parseFlags(TABLE, [...args, "--", ...rest]);
      assert.deepEqual(parsed.given, flags.map(([given]) => ({ ...given })));
      assert.deepEqual(parsed.positionals, rest);
      const last = flags.findLast(([{ name }]) => name === "text")?.[0];
      assert.equal(parsed.values.text, last?.text ?? "none");
    },
  ));
});

Deno.test("no complaint about any command line shows a secret", async () => {
  const secret = "c2VjcmV0";
  const word = fc.constantFrom(
    ...[`-text=${secret}`, `--text=${secret}`, `\u2013text=${secret}`],
    ...[`-text:${secret}`, `-text\u00a0${secret}`, `---text=${secret}`, secret],
    ...["-text", "-text=", "-int", "-wait", "-on", "-list", "-nope", "=", ""],
    ...["true", ",", "--", "-", `-nope=${secret}`, `-\u2013text=${secret}`],
  );
  let complaints = 0;
  await fc.assert(
    fc.property(fc.array(word, { maxLength: 6 }), (args) => {
      let said: unknown;
      try {
        const parsed = parseFlags(TABLE, args);
        assert.deepEqual(
          parsed.positionals,
          args.slice(args.length - parsed.positionals.length),
        );
        said = ignoredPart(TABLE, args, parsed);
      } catch (error) {
        assert.ok(error instanceof FlagError, `${error}`);
        // What is given to a flag that takes a number is no secret.
        if (/for flag -(int|wait)/.test(error.message)) return;
        said = [error.message, error.remedy];
      }
      if (said === undefined) return;
      complaints++;
      assert.ok(!JSON.stringify(said).includes(secret), JSON.stringify(said));
    }),
    { numRuns: 2_000 },
  );
  assert.ok(complaints > 500, `${complaints}`);
});
