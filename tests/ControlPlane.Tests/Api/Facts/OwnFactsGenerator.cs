using System.Collections;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Views;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Api.Facts;

/// <summary>Derives <c>controlplane.json</c> from an assembly's <see cref="OwnKindAttribute"/> records.</summary>
/// <remarks>It runs no code of those records, which throws until their kind is in the file.</remarks>
internal sealed class OwnFactsGenerator
{
    private const string Group = "controlplane.dev", Package = "dev.controlplane.v1.";
    private const string Meta = "io.k8s.apimachinery.pkg.apis.meta.v1.";

    private static readonly JsonObject KubernetesTypes =
        JsonNode.Parse(Repository.Read("src/ControlPlane.Api/Facts/schemas.json"))!.AsObject();

    private readonly JsonArray _resources = [];
    private readonly JsonObject _columns = [], _schemas = [], _protobuf = [], _descriptions = [], _levels = [];
    private readonly Dictionary<string, Type> _records = [];
    private readonly ILookup<string?, XElement> _comments;

    private OwnFactsGenerator(Assembly assembly) =>
        _comments = XDocument.Load(Path.ChangeExtension(assembly.Location, "xml"), LoadOptions.PreserveWhitespace)
            .Descendants("member").ToLookup(member => (string?)member.Attribute("name"));

    /// <summary>Returns the file's content, with one line per type so that branches merge.</summary>
    public static string Generate(Assembly assembly)
    {
        var facts = new OwnFactsGenerator(assembly);
        var kinds = assembly.GetTypes().Where(type => KindOf(type) is not null);
        foreach (var type in kinds.OrderBy(type => KindOf(type)!.Name, StringComparer.Ordinal)) facts.AddKind(type);
        return $"{{\n\"resources\": [\n{string.Join(",\n", facts._resources.Select(Fields.Show))}\n]"
            + Section("table-columns", facts._columns) + Section("schemas", facts._schemas)
            + Section("protobuf", facts._protobuf) + Section("descriptions", facts._descriptions)
            + Section("levels", facts._levels) + "\n}\n";

        static string Section(string name, JsonObject rows) => $",\n\"{name}\": {{\n"
            + string.Join(",\n", Sorted(rows).Select(row => $"\"{row.Key}\": {Fields.Show(row.Value)}")) + "\n}";
    }

    private void AddKind(Type type)
    {
        var kind = KindOf(type)!;
        var name = AddRecord(type);
        if (kind.Since > 0) _levels.ObjectOrNew(name)[""] = kind.Since;
        if (kind.Name.Contains('/'))
        {
            AddResource(kind.Name, "create");
            return;
        }

        AddResource(kind.Name, kind.IsReadOnly
            ? "delete deletecollection get list watch"
            : "create delete deletecollection get list patch update watch");
        if (!kind.IsReadOnly && _protobuf.At(name, "status") is not null)
        {
            AddResource($"{kind.Name}/status", "get patch update");
        }

        AddType($"{type.Name}List", [("metadata", Reference(Meta + "ListMeta")), ("items", ListOf(Reference(name)))],
            isKind: true).Insert(1, "required", Strings(["items"]));
        var columns = kind.Columns.Select(column => column.Split(':')).Select(parts => new JsonArray(
            parts[0], parts.Contains("integer") ? "integer" : "string", "", parts.Contains("wide") ? 1 : 0));
        _columns[$"{Group}/v1/{kind.Name}"] = new JsonArray([new JsonArray("Name", "string", "name", 0), .. columns]);

        void AddResource(string path, string verbs) => _resources.Add(new JsonObject
        {
            ["groupVersion"] = $"{Group}/v1",
            ["name"] = path,
            ["singularName"] = path.Contains('/') ? "" : type.Name.ToLowerInvariant(),
            ["kind"] = type.Name,
            ["namespaced"] = kind.IsNamespaced,
            ["verbs"] = Strings(verbs.Split(' ')),
        });
    }

    private string AddRecord(Type type)
    {
        var kind = KindOf(type);
        var name = Package + type.Name;
        if (!_records.TryAdd(name, type))
        {
            Assert.True(_records[name] == type, $"{type} and {_records[name]} share a schema name; rename one");
            return name;
        }

        List<(string, Shape)> fields = kind is null ? [] : [("metadata", Reference(Meta + "ObjectMeta"))];
        var descriptions = new JsonObject { [""] = SummaryOf($"T:{type.FullName}") };
        var properties = type.GetProperties(BindingFlags.Public | BindingFlags.Instance).Where(property =>
            property.CanWrite && property.GetCustomAttribute<JsonIgnoreAttribute>()
                is not { Condition: JsonIgnoreCondition.Always });
        foreach (var property in properties.OrderBy(property => property.MetadataToken))
        {
            var field = property.GetCustomAttribute<JsonPropertyNameAttribute>()?.Name
                ?? JsonNamingPolicy.CamelCase.ConvertName(property.Name);
            if (kind is not null && field == "metadata") continue;
            fields.Add((field, ShapeOf(property.PropertyType, property)));
            if (kind is null || field is not ("spec" or "status"))
            {
                descriptions[field] = SummaryOf($"P:{type.FullName}.{property.Name}");
            }

            if (property.GetCustomAttribute<FieldAttribute>() is not { Since: > 0 and var level }) continue;
            Assert.True(
                IsCollection(property.PropertyType)
                    || new NullabilityInfoContext().Create(property).ReadState == NullabilityState.Nullable,
                $"{type.Name}.{property.Name} would be set in every write, also below its level; make it nullable");
            _levels.ObjectOrNew(name)[field] = level;
        }

        if (kind?.Status is { } status) fields.Add(("status", Reference(AddRecord(status))));
        AddType(type.Name, fields, kind is not null);
        _descriptions[name] = Sorted(descriptions);
        return name;
    }

    private JsonObject AddType(string name, List<(string Name, Shape Shape)> fields, bool isKind)
    {
        JsonObject properties = [], message = [];
        foreach (var (field, shape) in fields)
        {
            properties[field] = shape.Schema;
            message[field] = new JsonArray(message.Count + 1, shape.Protobuf);
        }

        if (isKind)
        {
            properties["apiVersion"] = Typed("string");
            properties["kind"] = Typed("string");
        }

        var schema = Typed("object", "properties", Sorted(properties));
        if (isKind)
        {
            schema["x-kubernetes-group-version-kind"] =
                new JsonArray(new JsonObject { ["group"] = Group, ["kind"] = name, ["version"] = "v1" });
        }

        _schemas.Add(Package + name, schema);
        _protobuf.Add(Package + name, message);
        return schema;
    }

    private Shape ShapeOf(Type type, PropertyInfo property)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (IsCollection(type))
        {
            Assert.False(IsCollection(type.GenericTypeArguments[^1]),
                $"{property.Name}: protobuf cannot nest collections; wrap the inner one in a record");
            var element = ShapeOf(type.GenericTypeArguments[^1], property);
            return type.GenericTypeArguments.Length == 1 ? ListOf(element)
                : new(Typed("object", "additionalProperties", element.Schema), $"map<string, {element.Protobuf}>");
        }

        var field = property.GetCustomAttribute<FieldAttribute>();
        if (field?.OneOf is { } values) return new(Typed("string", "enum", Strings(values)), "string");
        if (property.GetCustomAttribute<JsonConverterAttribute>()?.ConverterType == typeof(QuantityMapConverter))
        {
            return Reference("io.k8s.apimachinery.pkg.api.resource.Quantity");
        }

        return type.Name switch
        {
            _ when field?.Schema is { } schema => KubernetesType(name => name == schema),
            nameof(String) => new(Typed("string"), "string"),
            nameof(Boolean) => new(Typed("boolean"), "bool"),
            nameof(Int32) => new(Typed("integer", "format", "int32"), "int32"),
            nameof(Int64) => new(Typed("integer", "format", "int64"), "int64"),
            nameof(Double) => new(Typed("number", "format", "double"), "double"),
            nameof(DateTimeOffset) => Reference(Meta + "Time"),
            _ when type is { IsClass: true, IsArray: false } && type.Namespace == property.DeclaringType!.Namespace =>
                Reference(AddRecord(type)),
            _ => KubernetesType(name => name.EndsWith($".{type.Name}", StringComparison.Ordinal)),
        };

        Shape KubernetesType(Func<string, bool> matches) =>
            KubernetesTypes.Select(one => one.Key).Where(matches).ToList() is [var only] ? Reference(only)
                : throw new NotSupportedException($"{property.DeclaringType!.Name}.{property.Name} has no schema;"
                    + " use a record of the same namespace, or name a type of schemas.json in [Field(Schema = …)]");
    }

    private string SummaryOf(string member)
    {
        var summary = _comments[member.Replace('+', '.')].Elements("summary").SingleOrDefault();
        Assert.True(summary is not null, $"{member[2..]} needs a <summary>, which kubectl explain shows");
        foreach (var link in summary.Descendants("see")) link.Value = link.FirstAttribute!.Value.Split('.')[^1];
        return Regex.Replace(summary.Value.Trim(), @"\s+", " ");
    }

    private static OwnKindAttribute? KindOf(Type type) => type.GetCustomAttribute<OwnKindAttribute>();

    private static bool IsCollection(Type type) => type.IsGenericType && type.IsAssignableTo(typeof(IEnumerable));

    private static Shape Reference(string name) =>
        new(new JsonObject() { ["$ref"] = name }, name.Replace(Package, "").Replace("io.k8s.", "k8s.io."));

    private static Shape ListOf(Shape item) => new(Typed("array", "items", item.Schema), $"repeated {item.Protobuf}");

    private static JsonObject Typed(string type) => new() { ["type"] = type };

    private static JsonObject Typed(string type, string key, JsonNode node) => new() { [key] = node, ["type"] = type };

    private static JsonArray Strings(string[] values) => new([.. values.Select(value => (JsonNode)value)]);

    private static JsonObject Sorted(JsonObject members) => new(members.OrderBy(one => one.Key, StringComparer.Ordinal)
        .Select(one => KeyValuePair.Create(one.Key, one.Value?.DeepClone())));

    /// <summary>A type in OpenAPI and in protobuf.</summary>
    private sealed record Shape(JsonObject Schema, string Protobuf);
}
