using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Transport;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Identities;

/// <summary>Serves a create whose object is returned with a status but not stored.</summary>
internal sealed class VirtualObjects(RequestBody bodies, ResponseWriter responses)
{
    /// <param name="complete">Sets the status of an object that has been checked against its schema.</param>
    public async Task CreateAsync(
        HttpContext http, ResourceDescriptor resource, GroupVersionKind kind, Func<JsonObject, Task> complete)
    {
        var format = Negotiation.Choose(http.Request, isList: false, isWatch: false, allowsShapes: false,
            media => responses.CanEncode(media, resource, false));
        using var body = await bodies.ReadDocumentAsync(http.Request, kind.Kind, http.RequestAborted);
        var warnings = new List<string>();
        DocumentReader.RequireKind(body.Content, kind);
        DocumentReader.Clean(body.Content, kind, FieldValidation.Warn, [.. body.Duplicates], warnings);
        WarningHeaders.Add(http.Response, warnings);
        await complete(body.Content);
        await responses.WriteAsync(http, StatusCodes.Status201Created, body.Content, format);
    }
}
