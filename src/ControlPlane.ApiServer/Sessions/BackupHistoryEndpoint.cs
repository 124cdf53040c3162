using System.Text.Json;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Http;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>Reads the backup storage.</summary>
/// <param name="namespace">Null for all, including those that no longer exist.</param>
/// <param name="claim">Selects that claim, and for a database its other versions. May be null.</param>
internal delegate Task<BackupHistoryList> BackupHistoryReader(
    string? @namespace, string? claim, CancellationToken stop);

/// <summary>Erases a kept volume of a namespace, or with null of any, for a request that is authorized.</summary>
internal delegate Task KeptVolumeEraser(string? @namespace, string id, CancellationToken stop);

/// <summary>Serves <see cref="BackupHistoryList.Path"/>.</summary>
internal sealed class BackupHistoryEndpoint(BackupHistoryReader read, KeptVolumeEraser erase)
{
    /// <summary>A listing needs the permission to restore all that it shows, and an erasure to delete claims.</summary>
    public static AccessRequest AccessOf(HttpRequest request) => request.Method == HttpMethods.Delete
        ? AccessRequest.For("delete", PersistentVolumeClaim.Resource, Optional(request, "namespace"))
        : AccessRequest.For("get", VolumeBackup.Resource, Optional(request, "namespace"), subresource: "data");

    public async Task ServeAsync(HttpContext http)
    {
        var request = http.Request;
        if (request.Method == HttpMethods.Delete)
        {
            await erase(Optional(request, "namespace"), Optional(request, "id") ?? "", http.RequestAborted);
            http.Response.StatusCode = StatusCodes.Status204NoContent;
            return;
        }

        if (request.Method != HttpMethods.Get) throw ApiErrors.MethodNotAllowed();
        var list = await read(Optional(request, "namespace"), Optional(request, "claim"), http.RequestAborted);
        http.Response.ContentType = "application/json";
        http.Response.Headers.CacheControl = "no-cache, private";
        var body = JsonSerializer.SerializeToUtf8Bytes(list, BackupHistoryJson.Default.BackupHistoryList);
        await http.Response.Body.WriteAsync(body, http.RequestAborted);
    }

    private static string? Optional(HttpRequest request, string name) =>
        request.Text(name) is [_, ..] value ? value : null;
}
