using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace ControlPlane.ApiServer.Administration;

/// <summary>Converts between documents and the records of <see cref="AdministrationJson"/>.</summary>
public static class AdministrationBodies
{
    public static JsonObject ToDocument<T>(T body) => (JsonObject)JsonSerializer.SerializeToNode(body, TypeOf<T>())!;

    /// <exception cref="ApiException">400 if a field has the wrong type.</exception>
    public static T ReadRequest<T>(JsonObject body)
    {
        try
        {
            return body.Deserialize(TypeOf<T>())!;
        }
        catch (JsonException wrong)
        {
            throw ApiErrors.BadRequest($"{wrong.Path?.TrimStart('$', '.')}: has the wrong JSON type");
        }
    }

    /// <exception cref="IOException">A required field is missing, or a field has the wrong type.</exception>
    public static T ReadResponse<T>(JsonNode? body)
    {
        try
        {
            return body.Deserialize(TypeOf<T>()) ?? throw new JsonException("It is empty.");
        }
        catch (JsonException wrong)
        {
            throw new IOException("unexpected response from the server; check that the client and server versions "
                + $"match: {wrong.Message}", wrong);
        }
    }

    private static JsonTypeInfo<T> TypeOf<T>() =>
        (JsonTypeInfo<T>)AdministrationJson.Default.Options.GetTypeInfo(typeof(T));
}
