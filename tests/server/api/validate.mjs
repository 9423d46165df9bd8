// Reads {document, checks: [{schema, value}]} from stdin, and prints {document, checks} with the errors of each, or null.
// A schema may refer to the document's components. Members that it does not list are errors too.
import {createRequire} from "node:module";
import {json} from "node:stream/consumers";
import {pathToFileURL} from "node:url";

const load = createRequire(new URL("../../../build/js/", import.meta.url));
const {Validator} = await import(pathToFileURL(load.resolve("@seriousme/openapi-schema-validator")).href);
const Ajv = load("ajv/dist/2020");

/**
 * The document leaves responses open for later additions, but it must describe all that a node sends today.
 * @type {(schema: object) => any}
 */
const closed = (schema) => JSON.parse(JSON.stringify(schema).replaceAll("#/components/schemas/", "lockd#/$defs/"),
  (_, each) => (each?.type === "object" && each.properties ? {...each, additionalProperties: false} : each));

const {document, checks} = /** @type {any} */ (await json(process.stdin));
const verdict = await new Validator().validate(structuredClone(document));
const ajv = new Ajv({allErrors: true, allowUnionTypes: true, strictSchema: true, strictTypes: true});
ajv.addSchema({$id: "lockd", $defs: closed(document.components.schemas)});
console.log(JSON.stringify({
  document: verdict.valid ? null : verdict.errors,
  checks: checks.map((/** @type {any} */ {schema, value}) => (ajv.validate(closed(schema), value) ? null : ajv.errorsText())),
}));
