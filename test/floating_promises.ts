/**
 * Finds promises whose rejection nobody would handle. Such a rejection ends the process.
 *
 * A promise floats if it is the value of a statement or of `void`, or if a callback returns it
 * to a caller that expects no result, such as `setTimeout`. It is caught if its chain ends in
 * `catch`. The second argument of `then` is not enough: it does not get what the first throws.
 *
 * Deno's linter does not know types, so this asks TypeScript. A promise that is stored in a
 * variable counts as handled.
 */

import * as ts from "typescript/ast";
import {
  API,
  type Checker,
  ModuleKind,
  ScriptTarget,
  type Type,
  TypeFlags,
} from "typescript/async";
import { COMPILER } from "../build/typescript.ts";

const OPTIONS = {
  target: ScriptTarget.ESNext,
  module: ModuleKind.Preserve,
  lib: ["lib.esnext.d.ts"],
  types: [],
  allowImportingTsExtensions: true,
  noEmit: true,
  strict: true,
};

/**
 * @param paths the files to look at, with all that they import. One of them must declare the
 * globals of the runtime
 * @returns `path:line: code` for each floating promise
 */
export async function floatingPromises(
  paths: readonly string[],
): Promise<string[]> {
  await using api = new API({ tsserverPath: COMPILER });
  const program = await api.createProgram(paths, OPTIONS);
  const { checker } = program.getProject();
  const found: string[] = [];
  for (const path of await program.getSourceFileNames()) {
    if (path.endsWith(".d.ts")) continue;
    const file = await program.getSourceFile(path) as ts.SourceFile;
    const nodes = descendantsOf(file);
    // The compiler is another process. It gets simultaneous questions in one message.
    const answers = await Promise.all(
      nodes.map((node) => isFloating(node, checker)),
    );
    for (const node of nodes.filter((_, i) => answers[i])) {
      const { line } = file.getLineAndCharacterOfPosition(node.getStart());
      const [code] = node.getText().split("\n");
      found.push(`${path}:${line + 1}: ${code}`);
    }
  }
  return found;
}

function descendantsOf(parent: ts.Node, found: ts.Node[] = []): ts.Node[] {
  parent.forEachChild((node) => {
    found.push(node);
    descendantsOf(node, found);
  });
  return found;
}

async function isFloating(node: ts.Node, checker: Checker): Promise<boolean> {
  if (ts.isExpressionStatement(node) || ts.isVoidExpression(node)) {
    return await mayReject(node.expression, checker);
  }
  if (!ts.isArrowFunction(node)) return false;
  const isAsync = node.modifierFlags & ts.ModifierFlags.Async;
  return (isAsync !== 0 ||
    !ts.isBlock(node.body) && await mayReject(node.body, checker)) &&
    await isResultIgnored(node, checker);
}

/** Whether a value may be a promise without a `catch`. */
async function mayReject(
  value: ts.Expression,
  checker: Checker,
): Promise<boolean> {
  if (ts.isParenthesizedExpression(value)) {
    return mayReject(value.expression, checker);
  }
  if (ts.isConditionalExpression(value)) {
    return await mayReject(value.whenTrue, checker) ||
      mayReject(value.whenFalse, checker);
  }
  if (ts.isBinaryExpression(value)) {
    const { kind } = value.operatorToken;
    const isStored = kind >= ts.SyntaxKind.FirstAssignment &&
      kind <= ts.SyntaxKind.LastAssignment;
    return !isStored && mayReject(value.right, checker);
  }
  if (!ts.isCallExpression(value) && !ts.isNewExpression(value)) return false;
  const callee = value.expression;
  if (ts.isPropertyAccessExpression(callee)) {
    const [first, second] = value.arguments?.map((each) => each.getText()) ??
      [];
    if (callee.name.text === "catch") return false;
    // `then(end, end)` is the usual way to learn that a promise has settled.
    if (callee.name.text === "then" && first === second) return false;
    if (callee.name.text === "finally") {
      return mayReject(callee.expression, checker);
    }
  }
  const types = await membersOf(await checker.getTypeAtLocation(value));
  const thens = await Promise.all(
    types.map((each) => each.getProperty("then")),
  );
  return thens.some((each) => each !== undefined);
}

async function isResultIgnored(
  callback: ts.ArrowFunction,
  checker: Checker,
): Promise<boolean> {
  const types = await membersOf(await checker.getContextualType(callback));
  const signatures = await Promise.all(
    types.map((each) => each.getCallSignatures()),
  );
  const results = await Promise.all(
    signatures.flat().map((each) => each.getReturnType()),
  );
  return results.length > 0 &&
    results.every(({ flags }) => flags & TypeFlags.Void);
}

async function membersOf(type: Type | undefined): Promise<readonly Type[]> {
  if (type === undefined) return [];
  return type.isUnionType() ? await type.getTypes() : [type];
}
