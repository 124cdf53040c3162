using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Databases.Running;

namespace ControlPlane.Apps.Requests;

/// <summary>Sets and removes variables. Their values reach the controller in a Secret.</summary>
/// <param name="changes">A null value removes the variable.</param>
internal sealed partial class ConfigChange(AppRequests requests, (string Name, string? Value)[] changes)
{
    private AppStore Store => requests.Store;

    public static UserException NotSet(string name) => new($"{name} is not set; see `controlplane app config get`");

    /// <returns>Null if the app has no release yet, so that the config was only saved.</returns>
    public async Task<AppOperation?> RunAsync(CancellationToken stop)
    {
        foreach (var (name, value) in changes)
        {
            if (value is null || (VariableName().IsMatch(name) && name != "PORT")) continue;
            throw new InputException(name == "PORT" ? "PORT is reserved; use `controlplane deploy --port`"
                : $"\"{name}\" is not a variable name: use letters, digits and _, and start with a letter or _");
        }

        // A first deploy that is under way has read the config already.
        var app = (await requests.WaitUntilIdleAsync(stop))?.As<App>();
        if (app?.Status.Release is not null) return await requests.RunAsync(() => PrepareAsync(stop), stop);
        await Store.RequireAdoptedAsync(stop);
        await SaveAsync(stop);
        return null;
    }

    private async Task<AppWrite> PrepareAsync(CancellationToken stop)
    {
        var names = changes.Select(one => one.Name).Distinct().ToList();
        var version = (await Store.CurrentAsync(stop)).Version;
        var config = Apply(await Store.ConfigAsync(null, stop));
        var hasBuiltIn = version.Settings.Build.Config.Count > 0;
        var released = !hasBuiltIn ? [] : await Store.ConfigAsync(version.ConfigSecret, stop);
        if (string.Join(", ", BuiltInConfig.ChangedIn(version, released, config).Intersect(names)) is [_, ..] builtIn)
        {
            await SaveAsync(stop);
            throw new UserException("the config is saved, but not released, because the image was built with an "
                + $"earlier value of {builtIn}; to build and release it, run `controlplane deploy`");
        }

        // It has the whole config, so that the release runs on it, and a quota needs no room for a further Secret.
        var secrets = (await Store.ListAsync(Secret.Resource, stop)).Select(one => one.ToDocument());
        var snapshot = AppObjects.NewSnapshot(Store.Name, DatabaseRunner.NewToken(8), config);
        var secret = AppObjects.FindSnapshot(Store.Name, secrets, config)
            ?? (await Store.CreateAsync(Secret.Resource, snapshot, stop)).Name;
        return new(new AppRequest
        {
            Action = AppAction.Configure,
            Description = $"{(changes[0].Value is null ? "Unset" : "Set")} {string.Join(", ", names)}",
            Variables = [.. names],
            Secret = secret,
        });
    }

    private async Task SaveAsync(CancellationToken stop)
    {
        var initial = await Store.ConfigAsync(null, stop);
        await Store.WriteAsync(Store.KeyOf(Secret.Resource, Store.EnvSecret), stored =>
        {
            var config = stored is null ? initial : stored.Object("data") ?? [];
            return AppObjects.EnvSecretWith(Store.Name, stored, Apply(config.Copy()));
        }, stop);
    }

    // The last value of a name counts.
    private JsonObject Apply(JsonObject config)
    {
        foreach (var (name, value) in Enumerable.Reverse(changes).DistinctBy(one => one.Name))
        {
            if (value is not null) config[name] = Convert.ToBase64String(Encoding.UTF8.GetBytes(value));
            else if (!config.Remove(name)) throw NotSet(name);
        }

        return config;
    }

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_]*\z")]
    private static partial Regex VariableName();
}
