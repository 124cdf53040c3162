using System.Text.Json.Nodes;
using ControlPlane.Client.Http;

namespace ControlPlane.Images;

/// <summary>An image that no pod of a node uses.</summary>
/// <param name="Id">Its reference by digest.</param>
/// <param name="IsExpired">Whether it has been unused for so long that only a workload keeps it.</param>
public sealed record UnusedImage(string Name, string Id, bool IsExpired);

/// <summary>The request with which an agent, which cannot list workloads, learns what it may remove.</summary>
public static class UnusedImages
{
    public const string Path = "/controlplane/v1/unused-images";

    // The server reads 64 KiB.
    private const int ImagesPerRequest = 50;

    /// <summary>Returns the images that no workload names, and that are expired or lack their namespace.</summary>
    /// <returns>Fewer or none if no server responds, or only one of the previous release.</returns>
    public static async Task<List<string>> AskAsync(
        ApiConnection api, IReadOnlyList<UnusedImage> images, CancellationToken cancellationToken)
    {
        var removable = new List<string>();
        try
        {
            foreach (var page in images.Chunk(ImagesPerRequest))
            {
                var body = JsonBytes.Of(new JsonObject { ["images"] = new JsonArray([.. page.Select(ToJson)]) });
                var response = await api.FetchAsync(HttpMethod.Post, Path, body, cancellationToken: cancellationToken);
                removable.AddRange(JsonNode.Parse(response).Texts("removable"));
            }
        }
        catch (Exception failure) when (failure is ApiException or ServerUnreachableException)
        {
            // The remaining images stay until the next round.
            return removable;
        }

        return removable;
    }

    /// <summary>Reads the body of a request.</summary>
    public static List<UnusedImage> Read(JsonObject body) =>
    [
        .. body.Items("images")
            .Select(image => new UnusedImage(image.Text("name"), image.Text("id"), image.Flag("isExpired") == true)),
    ];

    private static JsonNode ToJson(UnusedImage image) =>
        new JsonObject { ["name"] = image.Name, ["id"] = image.Id, ["isExpired"] = image.IsExpired };
}
