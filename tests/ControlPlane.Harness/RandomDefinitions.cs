using System.Text.Json.Nodes;

namespace ControlPlane.Harness;

/// <summary>Generates valid CRDs. Together, they have each keyword that Kubernetes accepts, set and empty.</summary>
public static class RandomDefinitions
{
    public const string Group = "generated.test";

    private static readonly string[] Leaves =
    [
        "{'type':'string','minLength':0,'maxLength':9,'pattern':'^a*$','default':''}",
        "{'type':'string','format':'date-time','example':'2020-01-01T00:00:00Z'}",
        "{'type':'string','enum':['a','',null],'nullable':true}",
        "{'type':'integer','minimum':0,'maximum':9223372036854775807}",
        "{'type':'integer','multipleOf':2,'default':0}",
        "{'type':'number','minimum':-1.5e-9,'maximum':1e300,'exclusiveMinimum':true,'exclusiveMaximum':true}",
        "{'type':'number','minimum':1.0,'exclusiveMinimum':false,'multipleOf':0.1,'example':0.30}",
        "{'type':'boolean','default':false,'enum':[],'format':'','uniqueItems':false}",
        "{'x-kubernetes-int-or-string':true,'anyOf':[{'type':'integer'},{'type':'string'}]}",
        "{'type':'string','allOf':[{'minLength':1},{}],'oneOf':[{'pattern':'a'}],'not':{'enum':['b']}}",
        "{'type':'object','x-kubernetes-preserve-unknown-fields':true,'default':{'a':[1,{'b':'<&>'}]}}",
        "{'type':'object','x-kubernetes-preserve-unknown-fields':true,'x-kubernetes-embedded-resource':true}",
        "{'type':'object','additionalProperties':true,'default':{},'properties':{},'required':[]}",
        "{'type':'object','additionalProperties':false,'x-kubernetes-map-type':'atomic','default':null}",
        "{'type':'array','items':{'type':'string','x-vendor':1},'x-kubernetes-list-type':'set','default':[]}",
        "{'type':'array','x-kubernetes-list-type':'map','x-kubernetes-list-map-keys':['k'],"
            + "'items':{'type':'object','required':['k'],'properties':{'k':{'type':'string'}}}}",
        "{'type':'integer','x-kubernetes-validations':[{'rule':'self > 0','message':'m',"
            + "'reason':'FieldValueInvalid'},{'rule':'self < 9','message':''}]}",
    ];

    private static readonly string[] Annotations =
    [
        "{}", "{'description':'ä€😀','title':'t'}", "{'description':'','title':'','nullable':false}",
        "{'externalDocs':{'description':'d','url':'https://a.test'}}", "{'externalDocs':{'url':''}}",
    ];

    /// <param name="depth">The number of arrays, maps and objects around a leaf, at most.</param>
    public static JsonObject Create(int seed, int depth = 4)
    {
        var random = new Random(seed);
        var spec = Parse("""
            {'type':'object','properties':{'size':{'type':'integer'},'name':{'type':'string','maxLength':9}},
             'x-kubernetes-validations':[{'rule':'!oldSelf.hasValue() || has(self.size)','optionalOldSelf':true,
              'messageExpression':'self.name','fieldPath':'.size'}]}
            """);
        foreach (var (index, leaf) in Leaves.Index())
        {
            spec["properties"]![$"f{index}"] = Nest(Parse(leaf), random, random.Next(depth + 1));
        }

        var definition = Around($"seed{seed}", spec);
        Merge(definition["spec"]!["names"]!, $"{{'shortNames':['s{seed}'],'categories':['generated']}}");
        Merge(definition["spec"]!["versions"]![0]!, """
            {'deprecated':true,'deprecationWarning':'old','selectableFields':[{'jsonPath':'.spec.name'}],
             'subresources':{'status':{},'scale':{'specReplicasPath':'.spec.size','statusReplicasPath':'.status.size',
              'labelSelectorPath':'.status.selector'}},
             'additionalPrinterColumns':[{'name':'Size','type':'integer','format':'int32','description':'d',
              'priority':1,'jsonPath':'.spec.size'}]}
            """);
        if (seed % 2 == 0) return definition;
        Merge(definition["spec"]!, """
            {'conversion':{'strategy':'Webhook','webhook':{'conversionReviewVersions':['v1'],
             'clientConfig':{'service':{'namespace':'default','name':'none','path':'/convert','port':8443}}}}}
            """);
        return definition;
    }

    /// <summary>Returns a schema with the keywords that have a protobuf form, but that validation rejects.</summary>
    public static JsonObject UnsupportedKeywords() => Parse("""
        {'type':'array','id':'i','$schema':'s','$ref':'#/a','uniqueItems':true,'additionalItems':{'type':'string'},
         'items':[{'type':'string'},{}],'patternProperties':{'a':{}},'definitions':{'a':{'type':'string'}},
         'dependencies':{'a':['b'],'c':{'required':['d']}}}
        """);

    /// <summary>Returns a CRD whose objects have a <c>spec</c> with the given schema.</summary>
    public static JsonObject Around(string plural, JsonObject spec)
    {
        var definition = Parse($$"""
            {'apiVersion':'apiextensions.k8s.io/v1','kind':'CustomResourceDefinition',
             'metadata':{'name':'{{plural}}.{{Group}}'},
             'spec':{'group':'{{Group}}','scope':'Cluster','names':{'plural':'{{plural}}','kind':'K{{plural}}'},
              'versions':[{'name':'v1','served':true,'storage':true}] } }
            """);
        var root = new JsonObject { ["type"] = "object", ["properties"] = new JsonObject { ["spec"] = spec } };
        definition["spec"]!["versions"]![0]!["schema"] = new JsonObject { ["openAPIV3Schema"] = root };
        return definition;
    }

    /// <summary>Parses JSON with single quotes.</summary>
    public static JsonObject Parse(string json) => JsonNode.Parse(json.Replace('\'', '"'))!.AsObject();

    private static JsonObject Nest(JsonObject schema, Random random, int depth)
    {
        Merge(schema, Annotations[random.Next(Annotations.Length)]);
        if (depth == 0) return schema;
        JsonObject outer = random.Next(3) switch
        {
            0 => new() { ["type"] = "array", ["minItems"] = 0, ["maxItems"] = 3, ["items"] = schema },
            1 => new() { ["type"] = "object", ["maxProperties"] = 3, ["additionalProperties"] = schema },
            _ => new() { ["type"] = "object", ["minProperties"] = 1, ["properties"] = Property() },
        };
        return Nest(outer, random, depth - 1);

        // A property may have the name of a keyword.
        JsonObject Property() => new() { [random.GetItems<string>(["items", "type", "a"], 1)[0]] = schema };
    }

    private static void Merge(JsonNode target, string members)
    {
        foreach (var (name, value) in Parse(members)) target.AsObject().TryAdd(name, value?.DeepClone());
    }
}
