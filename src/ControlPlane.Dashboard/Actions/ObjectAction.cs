using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Actions;

/// <summary>An action that a user can perform on an object with a button.</summary>
/// <param name="Name">Unique among one object's actions, such as <c>restart</c>. Opposite actions differ.</param>
/// <param name="Label">The button's label.</param>
/// <param name="Command">The equivalent shell command.</param>
/// <param name="Change">The write that the action performs.</param>
internal sealed record ObjectAction(string Name, string Label, string Command, ActionChange Change)
{
    /// <summary>
    /// Whether the action may fix a problem, in which case it is offered next to the problem on the overview page.
    /// </summary>
    public bool IsRemedy { get; init; }

    /// <summary>The effect that the dialog shows. It must not change while the object is merely running.</summary>
    public required string Effect { get; init; }

    /// <summary>What the action copies without showing it, such as a Job's template.</summary>
    public JsonNode? Source { get; init; }

    /// <summary>Why the action would have no effect now, or null.</summary>
    public string? Obstacle { get; init; }

    /// <summary>The current value of the number that the action edits, or null if it takes no number.</summary>
    public int? Number { get; init; }

    /// <summary>Identifies what a dialog shows. A confirmation is valid only while this is equal.</summary>
    public string FingerprintFor(ResourceObject item) => Convert.ToHexStringLower(
        SHA256.HashData(Encoding.UTF8.GetBytes($"{item.Uid}\n{Label}\n{Effect}\n{Source?.ToJsonString()}")), 0, 8);
}

/// <summary>The write that an action performs.</summary>
/// <param name="Permission">The permission without which the action is not offered.</param>
internal closed record ActionChange(ViewerPermission Permission)
{
    public static WriteQuery Write { get; } = new("dashboard") { IsStrict = true };
}

internal sealed record PatchChange(ResourceKey Key, PatchKind Kind, JsonNode Patch)
    : ActionChange(ViewerPermission.On("patch", Key))
{
    /// <summary>Patches only the version of the object from which the change was computed.</summary>
    /// <returns>Null if the object has another version now.</returns>
    public async Task<ResourceObject?> TryWriteAsync(
        IResourceClient client, ResourceObject basis, bool isDryRun, CancellationToken stop)
    {
        var version = $"{basis.ResourceVersion}";
        var patch = Patch.DeepClone();
        if (patch is JsonArray steps)
        {
            JsonNode step =
                new JsonObject { ["op"] = "replace", ["path"] = "/metadata/resourceVersion", ["value"] = version };
            steps.Add(step);
        }
        else
        {
            patch.AsObject().ObjectOrNew("metadata")["resourceVersion"] = version;
        }

        try
        {
            var bytes = Encoding.UTF8.GetBytes(patch.ToJsonString());
            return await client.PatchAsync(Key, null, Kind, bytes, Write with { DryRun = isDryRun }, stop);
        }
        catch (ApiException stale) when (stale.IsConflict)
        {
            if ((await client.GetAsync(Key, stop)).ResourceVersion == basis.ResourceVersion) throw;
            return null;
        }
    }
}

internal sealed record CreateChange(ResourceDescriptor Resource, string Namespace, JsonObject Document)
    : ActionChange(new ViewerPermission("create", Resource, Namespace));

internal sealed record DeleteChange(ResourceKey Key, string Uid) : ActionChange(ViewerPermission.On("delete", Key));

/// <summary>Runs the code of an <c>app</c> command as the user.</summary>
internal sealed record AppChange(ViewerPermission Permission, Func<IAppAccess, CancellationToken, Task> RunAsync)
    : ActionChange(Permission);

/// <summary>Cordons a node and evicts its pods.</summary>
internal sealed record DrainChange(string Node)
    : ActionChange(new ViewerPermission("create", Pod.Resource, null, Subresource: "eviction"));
