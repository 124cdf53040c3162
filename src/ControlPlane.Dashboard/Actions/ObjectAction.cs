using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Actions;

/// <summary>An action that a user can perform on an object with a button.</summary>
/// <param name="Name">An ID that is unique among one object's actions, such as <c>restart</c>.</param>
/// <param name="Label">The button's label.</param>
/// <param name="Command">The equivalent shell command.</param>
/// <param name="Change">The write that the action performs.</param>
internal sealed record ObjectAction(string Name, string Label, string Command, ActionChange Change)
{
    /// <summary>
    /// Whether the action may fix a problem, in which case it is offered next to the problem on the overview page.
    /// </summary>
    public bool IsRemedy { get; init; }

    /// <summary>The current value of the number that the action edits, or null if it takes no number.</summary>
    public int? Number { get; init; }
}

/// <summary>The write that an action performs.</summary>
/// <param name="Permission">The permission without which the action is not offered.</param>
internal abstract record ActionChange(ViewerPermission Permission);

internal sealed record PatchChange(ResourceKey Key, PatchKind Kind, JsonNode Patch)
    : ActionChange(ViewerPermission.On("patch", Key));

internal sealed record CreateChange(ResourceDescriptor Resource, string Namespace, JsonObject Document)
    : ActionChange(new ViewerPermission("create", Resource, Namespace));

internal sealed record DeleteChange(ResourceKey Key, string Uid) : ActionChange(ViewerPermission.On("delete", Key));

/// <summary>Runs the code of an <c>app</c> command as the user.</summary>
internal sealed record AppChange(ViewerPermission Permission, Func<IAppAccess, CancellationToken, Task> RunAsync)
    : ActionChange(Permission);

/// <summary>Cordons a node and evicts its pods.</summary>
internal sealed record DrainChange(string Node)
    : ActionChange(new ViewerPermission("create", Pod.Resource, null, Subresource: "eviction"));
