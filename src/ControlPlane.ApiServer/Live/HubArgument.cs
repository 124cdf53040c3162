using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// The argument of a hub method, as it was sent. The method binds it, because SignalR hides the cause of its own
/// binding errors from the client.
/// </summary>
internal sealed class HubArgument<T> where T : class
{
    [JsonExtensionData]
    public Dictionary<string, JsonElement>? Values { get; set; }

    private static JsonTypeInfo<T> Metadata => (JsonTypeInfo<T>)HubJson.Default.GetTypeInfo(typeof(T))!;

    /// <summary>Checks the parameters of a route that takes the request as its query.</summary>
    /// <exception cref="ApiException">400 for an unknown key.</exception>
    public static void RequireKnown(IQueryCollection query)
    {
        var keys = query.Keys.Where(key => !key.Equals("access_token", StringComparison.OrdinalIgnoreCase));
        foreach (var key in keys) Resolve(key);
    }

    /// <exception cref="ApiException">400 for an unknown key, or a value of the wrong type.</exception>
    public T Bind()
    {
        var document = new JsonObject();
        foreach (var (key, value) in Values ?? [])
        {
            if (value.ValueKind is JsonValueKind.Null or JsonValueKind.Undefined) continue;
            document[Resolve(key)] = JsonNode.Parse(value.GetRawText());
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

    // Returns the request's own spelling of a key. Ignoring an unknown one could drop a filter, and stream everything.
    private static string Resolve(string key)
    {
        var known = Metadata.Properties.Select(property => property.Name).ToList();
        if (known.Find(name => name.Equals(key, StringComparison.OrdinalIgnoreCase)) is { } exact) return exact;
        throw ApiErrors.BadRequest($"unknown field \"{Excerpt.Of(key, 60)}\": the fields are "
            + $"{string.Join(", ", known)}{Hints.DidYouMean(key, known)}");
    }

    private static string Describe(Type type)
    {
        if (type == typeof(bool?)) return "true or false";
        return type == typeof(string) ? "a string" : "an integer";
    }
}
