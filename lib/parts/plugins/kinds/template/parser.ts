/** Parses a template in linear time, and lets the agent work meanwhile. */

import {
  type Liquid,
  Parser,
  type Template,
  Tokenizer,
  type TopLevelToken,
} from "liquidjs";
import { pause } from "../../../../system/clock.ts";
import { TextSyntaxError } from "../../../../kit/text_file.ts";

/** The longest template, in characters. */
export const TEMPLATE_MAX = 1_000_000;
/** The number of tokens after which other work gets its turn, if no block is open. */
const TOKENS_PER_TURN = 5_000;

/** @throws {Error} from Liquid, or a `TextSyntaxError` if the template is too long */
export async function parseTemplate(
  text: string,
  liquid: Liquid,
): Promise<Template[]> {
  if (text.length > TEMPLATE_MAX) {
    const remedy = `a template has at most ${TEMPLATE_MAX} characters`;
    throw new TextSyntaxError("the template is too long", 1, 1, remedy);
  }
  const parser = new QueueParser(liquid);
  const tokens = queueOf(
    new Tokenizer(text).readTopLevelTokens(liquid.options),
  );
  const templates: Template[] = [];
  let leftAtPause = tokens.length;
  for (let token; (token = tokens.shift()) !== undefined;) {
    templates.push(parser.parseToken(token, tokens));
    if (leftAtPause - tokens.length < TOKENS_PER_TURN) continue;
    leftAtPause = tokens.length;
    await pause(0);
  }
  return templates;
}

/** The methods of Liquid's parser that we use. Its build for browsers has no types. */
const BaseParser: new (liquid: Liquid) => {
  parseToken(token: TopLevelToken, rest: TopLevelToken[]): Template;
  parseTokens(tokens: TopLevelToken[]): Template[];
} = Parser;

/** The tag `liquid` has a list of tokens of its own, which it passes to this method. */
class QueueParser extends BaseParser {
  override parseTokens(tokens: TopLevelToken[]): Template[] {
    return super.parseTokens(queueOf(tokens));
  }
}

/**
 * Liquid's tags use only `length` and `shift()` of their tokens. The `shift()` of a long array
 * moves all its items, so this list is reversed, and takes them from its end.
 */
function queueOf(tokens: readonly TopLevelToken[]): TopLevelToken[] {
  const reversed = tokens.toReversed();
  return Object.assign(reversed, { shift: () => reversed.pop() });
}
