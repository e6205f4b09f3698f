/** The admission of an HTTP port, for tests without a port. */

import { Metrics } from "../../../lib/kit/metrics.ts";
import { Admission } from "../../../lib/parts/http/admission.ts";
import {
  HTTP_LIMITS,
  type HttpLimits,
} from "../../../lib/parts/http/limits.ts";
import { HTTP_METRICS } from "../../../lib/parts/http/metrics.ts";

/** Its timer runs until it is disposed of. */
export function openAdmission(
  limits: HttpLimits = HTTP_LIMITS,
): Admission & AsyncDisposable {
  const admission = new Admission(limits, new Metrics().of(HTTP_METRICS));
  return Object.assign(admission, {
    [Symbol.asyncDispose]: () => admission.close(),
  });
}
