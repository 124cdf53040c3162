using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Access;
using ControlPlane.Builds.Planning;
using ControlPlane.Cli.Apps.Operations;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;
using ControlPlane.Images;
using ControlPlane.Images.Publishing;

namespace ControlPlane.Cli.Apps;

/// <summary>Replaces a database's passwords, image or major version.</summary>
internal sealed class DatabaseMaintenance(DatabaseSession database, CancellationToken stop)
{
    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(5);

    private AppSession App => database.App;

    private AppStore Store => App.Store;

    private string Engine => database.Engine.Name;

    /// <summary>Names the databases whose tag has moved. A registry that does not respond is no error.</summary>
    public static async Task AnnounceUpdatesAsync(
        AppSession app, AppVersion version, ImagePublisher publisher, DeployPlan plan, CancellationToken stop)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(LookupTimeout);
        foreach (var declared in AppDatabase.AllOf(version).Where(one => !one.IsExternal))
        {
            try
            {
                var server = await DatabaseRequests.FindAsync(app.Store, declared.Name, stop);
                var image = (declared.Objects with { Spec = server?.Spec ?? declared.Objects.Spec }).Image;
                var name = ImagePush.ParseName("image", image);
                if (name.Digest is not null || !IsInUse(name.Registry)) continue;
                if (await RunningDigestAsync(app.Store, declared.Engine, name, stop) is not { } running) continue;
                if ($"{(await publisher.PinAsync(name, timeout.Token)).Digest}" == running) continue;
                app.Terminal.Error.WriteLine($"note: {image} has a newer image; at a quiet time, run "
                    + $"`controlplane app db update {declared.Engine.Name}`");
            }
            catch (Exception) when (!stop.IsCancellationRequested)
            {
                // The release is committed, and the next deploy asks again.
            }
        }

        // A deploy that needs no internet must not wait for it.
        bool IsInUse(string registry) => app.Registries?.Contains($"{registry}=") == true
            || (plan is LayerPlan { From: var from } && !from.Contains(".tar")
                && ImagePush.ParseName("--from", from).Registry == registry);
    }

    public async Task RotateAsync()
    {
        var objects = await database.ObjectsAsync(stop);
        await Store.RequireAdoptedAsync(stop);
        App.Terminal.Error.WriteLine("Apps cannot connect until the cluster has released them, which follows at once.");
        var token = await database.RequestAsync(objects, new() { Action = DatabaseAction.Rotate }, stop);
        App.Terminal.Out.WriteLine($"Replaced the passwords of {Engine}");
        var server = await Store.Client.GetAsync<DatabaseServer>(Store.Namespace, objects.Name, stop);
        var failures = new List<string>();
        foreach (var name in Rotations.AppsOf(server))
        {
            var client = App with { Store = Store with { Name = name } };
            try
            {
                if (await client.Store.FindAppAsync(stop) is not { Status.Release: not null }) continue;
                if (Rotations.IsGranted(server, token)) await client.NewRequests().FollowAsync(token, stop);
                else failures.Add($"{name}: your role may not release it");
            }
            catch (Exception failure) when (failure is UserException or ApiException { Status.Code: 403 })
            {
                failures.Add($"{name}: {(failure as UserException)?.Summary ?? failure.Message}");
            }
        }

        if (failures.Count > 0) throw new UserException("these apps have the old password; deploy them", failures);
        if (objects.Spec.Clients.All(one => one.App is not null)) return;
        App.Terminal.Out.WriteLine($"Restart any other pods that read secret/{objects.UrlSecretName}, if "
            + "`controlplane get databaseservers` names them");
    }

    /// <summary>Restarts the database on the image to which its tag leads now.</summary>
    public async Task UpdateAsync()
    {
        var objects = await database.ObjectsAsync(stop);
        var name = ImagePush.ParseName("image", objects.Image);
        if (name.Digest is not null) throw new UserException($"{objects.Image} has a digest; change `image` instead");
        var mirrors = ImagePush.ParseMirrors(App.Registries);
        using var publisher = await ImagePush.NewPublisherAsync(App.Cluster, mirrors, App.Terminal, stop);
        var digest = $"{(await publisher.PinAsync(name, stop)).Digest}";
        if (digest == await RunningDigestAsync(Store, database.Engine, name, stop))
        {
            App.Terminal.Out.WriteLine($"{Engine} runs the newest image of {objects.Image}");
            return;
        }

        var image = $"{objects.Image}@{digest}";
        if (database.Members is not null) image = await WithPatroniAsync(objects, image);
        await database.RequestAsync(objects, new() { Action = DatabaseAction.Restart, Image = image }, stop);
        App.Terminal.Out.WriteLine($"Updated {Engine} to {image}");
    }

    public async Task BuildImageAsync()
    {
        if (database.Engine != DatabaseEngine.Postgres) throw new InputException("only postgres needs Patroni");
        var objects = await database.ObjectsAsync(stop);
        App.Terminal.Out.WriteLine($"For replicas, set image: {await WithPatroniAsync(objects, objects.Image)}");
    }

    /// <param name="image">Null for the official one.</param>
    public async Task UpgradeAsync(int version, string? image)
    {
        var objects = await database.ObjectsAsync(stop);
        var current = objects.VersionOf(database.Claim);
        if (version < current) throw new InputException($"the data is of version {current}; give a higher one");
        if (image is null && objects.Spec.Image is { } custom && objects.Version != version)
        {
            throw new InputException($"{Engine} runs {custom}; add --image with one of version {version}");
        }

        await SwitchAsync(objects, DatabaseAction.Upgrade, version, image ?? objects.Spec.Image);
    }

    public async Task UndoUpgradeAsync()
    {
        var objects = await database.ObjectsAsync(stop);
        var claim = await ReplacedClaimAsync(objects);
        var version = objects.VersionOf(claim.Name)!.Value;
        var image = claim.ToDocument().Annotation(VersionSteps.ImageAnnotation);
        await SwitchAsync(objects, DatabaseAction.UndoUpgrade, version, image == $"{Engine}:{version}" ? null : image);
    }

    public async Task DiscardUpgradeAsync()
    {
        var claim = await ReplacedClaimAsync(await database.ObjectsAsync(stop));
        await Store.Client.DeleteAsync(claim.Key, new(Uid: claim.Uid, ResourceVersion: claim.ResourceVersion), stop);
    }

    private static async Task<string?> RunningDigestAsync(
        AppStore store, DatabaseEngine engine, ImageReference name, CancellationToken stop)
    {
        var pod = await DatabaseFollower.FindServingAsync(store, engine, stop);
        var id = pod?.Status.ContainerStatuses.FirstOrDefault(one => one.Name == engine.Name)?.ImageID;
        return id?.Split('@') is [var repository, var digest] && repository == $"{name.Registry}/{name.Repository}"
            ? digest : null;
    }

    private async Task<ResourceObject> ReplacedClaimAsync(DatabaseObjects objects) =>
        (await Store.ListAsync(PersistentVolumeClaim.Resource, stop))
            .Where(claim => claim.ToDocument().Annotation(DatabaseAnnotations.Upgrade) == VersionSteps.Replaced)
            .Where(claim => objects.VersionOf(claim.Name) is not null).MaxBy(claim => objects.VersionOf(claim.Name))
        ?? throw new UserException("no data from before an upgrade is kept");

    private async Task SwitchAsync(DatabaseObjects objects, string action, int version, string? image)
    {
        var target = objects with { Spec = objects.Spec with { Version = version, Image = image } };
        await database.RequestAsync(target, new() { Action = action }, stop);
        var fields = $"version: {version}" + (image is null ? " and no image" : $" and image: {image}");
        App.Terminal.Out.WriteLine($"{Engine} runs version {version}. Set {fields} in its Appfile or manifest");
        if (database.Claim != target.Claim)
        {
            App.Terminal.Out.WriteLine($"The claim {database.Claim} keeps the replaced data. To return to it, run: "
                + database.UndoCommandOf("upgrade"));
        }

        await ReleaseAsync(target);
    }

    // Such a release takes the data's version, so that the list of releases shows the change.
    private async Task ReleaseAsync(DatabaseObjects target)
    {
        var release = (await Store.ReleasesAsync(stop)).LastOrDefault();
        if (AppDatabase.Find(release?.Version, database.Engine)?.Name != target.Name) return;
        var request = new AppRequest { Action = AppAction.Configure, Description = $"Use {Engine} {target.Version}" };
        await App.NewRequests().RunAsync(request, stop);
    }

    private async Task<string> WithPatroniAsync(DatabaseObjects objects, string image)
    {
        var basis = objects with { Spec = objects.Spec with { Image = image } };
        return await new MemberPreflight(App, basis, stop).ChooseImageAsync();
    }
}
