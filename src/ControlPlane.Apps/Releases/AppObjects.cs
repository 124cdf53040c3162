using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.StorageClasses;

namespace ControlPlane.Apps.Releases;

/// <summary>The objects of an app that do not depend on its version. Pure.</summary>
internal static class AppObjects
{
    /// <summary>Returns the name of the Secret that users may edit. Each release runs on an immutable copy.</summary>
    public static string EnvSecretOf(string app) => $"{app}-env";

    public static bool BelongsTo(this JsonObject item, string app) =>
        item.Text("metadata", "labels", AppLabels.App) == app;

    public static string ClashWith(string app) =>
        $"exists and does not belong to the app \"{app}\"; delete it, or choose another --name";

    public static JsonObject New(string app, ResourceDescriptor resource, string name) => new()
    {
        ["apiVersion"] = resource.Kind.ApiVersion,
        ["kind"] = resource.Kind.Kind,
        ["metadata"] = new JsonObject { ["name"] = name, ["labels"] = new JsonObject { [AppLabels.App] = app } },
    };

    /// <param name="stored">Null, or modified and returned. A user may have created it without the label.</param>
    public static JsonObject EnvSecretWith(string app, JsonObject? stored, JsonObject config)
    {
        var secret = stored ?? New(app, Secret.Resource, EnvSecretOf(app));
        secret.Metadata().ObjectOrNew("labels")[AppLabels.App] = app;
        secret["data"] = config.DeepClone();
        return secret;
    }

    /// <param name="suffix">Random: a hash would let those who can read pods guess the values.</param>
    public static JsonObject NewSnapshot(string app, string suffix, JsonObject config)
    {
        var secret = New(app, Secret.Resource, AppRules.ConfigPrefixOf(app) + suffix);
        secret["immutable"] = true;
        secret["data"] = config.DeepClone();
        return secret;
    }

    public static bool IsSnapshot(string app, string secret) =>
        secret.StartsWith(AppRules.ConfigPrefixOf(app), StringComparison.Ordinal);

    /// <summary>Returns the name of the immutable copy that has this config, or null.</summary>
    public static string? FindSnapshot(string app, IEnumerable<JsonObject> secrets, JsonObject config) =>
        secrets.Where(one => IsSnapshot(app, one.Text("metadata", "name")) && one.Flag("immutable") == true)
            .FirstOrDefault(one => !one.IsTerminating() && JsonNode.DeepEquals(one.Object("data") ?? [], config))
            .TextOrNull("metadata", "name");

    public static JsonObject NewClaim(string app, string name, string size)
    {
        var claim = New(app, PersistentVolumeClaim.Resource, name);
        claim.ObjectOrNew("spec").SetTexts("accessModes", ["ReadWriteOnce"]);
        claim.ObjectOrNew("spec").ObjectOrNew("resources").ObjectOrNew("requests")["storage"] = size;
        return claim;
    }

    /// <summary>Returns whether a claim is a directory on one node, which is what backups can copy.</summary>
    /// <param name="found">Its class. Null if that is missing, or the caller may not read it.</param>
    public static bool IsLocal(PersistentVolumeClaim claim, StorageClass? found) =>
        found is null ? claim.ClassName == "local" : found.Provisioner == StorageClass.Local;
}
