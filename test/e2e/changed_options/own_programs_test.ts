import { testRows } from "./play.ts";
import { TABLE } from "./table.ts";

testRows(TABLE.own_programs);
