using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// The argument of a hub method, as it was sent. The method binds it, because SignalR hides the cause of its own
/// binding errors from the client.
/// </summary>
internal sealed class HubArgument<T> where T : class
{
    // One edit away from "namespace", but no typo: clients pass a resource's entry in discovery as the request.
    private const string DiscoveryKey = "namespaced";

    [JsonExtensionData]
    public Dictionary<string, JsonElement>? Values { get; set; }

    private static JsonTypeInfo<T> Metadata => (JsonTypeInfo<T>)HubJson.Default.GetTypeInfo(typeof(T))!;

    /// <summary>Returns the request's own spelling of a key, or null for an unrelated key, which is ignored.</summary>
    /// <exception cref="ApiException">400 if it is a misspelling, since ignoring it would drop a filter.</exception>
    public static string? Resolve(string key)
    {
        const StringComparison AnyCase = StringComparison.OrdinalIgnoreCase;
        var known = Metadata.Properties.Select(property => property.Name).ToList();
        if (known.Find(name => name.Equals(key, AnyCase)) is { } exact) return exact;

        // A key that is much longer or shorter, such as "source" or "containerId", is another word.
        var hint = Hints.DidYouMean(key, known.Where(name => Math.Abs(name.Length - key.Length) <= 1));
        if (hint.Length == 0 || key.Equals(DiscoveryKey, AnyCase)) return null;
        throw ApiErrors.BadRequest(
            $"unknown field \"{Excerpt.Of(key, 60)}\": the fields are {string.Join(", ", known)}{hint}");
    }

    /// <exception cref="ApiException">400 for a misspelled key, or a value of the wrong type.</exception>
    public T Bind()
    {
        var document = new JsonObject();
        foreach (var (key, value) in Values ?? [])
        {
            if (value.ValueKind is JsonValueKind.Null or JsonValueKind.Undefined) continue;
            if (Resolve(key) is { } name) document[name] = JsonNode.Parse(value.GetRawText());
        }

        try
        {
            return document.Deserialize(Metadata)!;
        }
        catch (JsonException wrong)
        {
            var property = Metadata.Properties.First(one => wrong.Path == $"$.{one.Name}");
            var value = Excerpt.Of(Fields.Show(document[property.Name]), 60);
            throw ApiErrors.BadRequest($"{property.Name}: {value} is invalid; send {Describe(property.PropertyType)}");
        }
    }

    private static string Describe(Type type)
    {
        if (type == typeof(bool?)) return "true or false";
        return type == typeof(string) ? "a string" : "an integer";
    }
}
