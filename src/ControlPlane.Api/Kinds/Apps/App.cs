using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Apps;

/// <summary>An image with its processes, hosts, databases and schedules. Each new spec becomes a release.</summary>
[OwnKind("apps", Since = 9, Columns = ["Status", "Release", "Age", "Message"])]
internal sealed record App : IResource<App>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "apps");

    public static JsonTypeInfo<App> TypeInfo => field ??= KindJson.TypeInfo<App>(new AppJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public AppSpec Spec { get; init => field = value ?? new(); } = new();

    public AppStatus Status { get; init => field = value ?? new(); } = new();

    static App IResource<App>.Read(ResourceObject item) => WrittenSpec.Read<App>(item, new AppRules());
}

/// <summary>What an app is to run. Its config variables are in the Secret NAME-env.</summary>
internal sealed record AppSpec
{
    /// <summary>The image of all processes. With a digest, a rollback returns to the same files.</summary>
    public string Image { get; init => field = value ?? ""; } = "";

    /// <summary>
    /// Shell commands by name, as in a Procfile: web gets the visitors, and release runs once before each rollout. An
    /// empty command runs the image's entry point, which is also the default for web if there are none.
    /// </summary>
    public ImmutableDictionary<string, string>? Processes { get; init; }

    /// <summary>The host names of web. They are applied when they change. Defaults to NAME.localhost.</summary>
    public ImmutableArray<string> Hosts { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The value of $PORT, or 0 for a free host port. Defaults to 8080, or 0 if a node is rootless.</summary>
    public int? Port { get; init; }

    /// <summary>The content of an Appfile.yaml, such as processes, databases and schedules.</summary>
    [Field(Schema = "io.k8s.apimachinery.pkg.runtime.RawExtension")]
    public JsonElement? Settings { get; init; }

    /// <summary>The UID of the processes. Defaults to settings.user, or else the image's.</summary>
    public long? RunAsUser { get; init; }

    /// <summary>Whether a new Service gets no cluster IP. Defaults to true if the port defaults to 0.</summary>
    public bool? Headless { get; init; }

    /// <summary>For a PostgreSQL with replicas: its image plus Patroni, as built by a deploy.</summary>
    public string? PatroniImage { get; init; }

    /// <summary>What a deploy has recorded about the image's build, such as its base and commit.</summary>
    public ImmutableDictionary<string, string>? Build { get; init; }

    /// <summary>An operation to run once. The app commands write it.</summary>
    public AppRequest? Request { get; init; }
}

/// <summary>An operation on an app. All but Deploy act on the last good release, and run no migration.</summary>
internal sealed record AppRequest
{
    /// <summary>The current status.requestToken. With any other, the request is ignored.</summary>
    public string? Token { get; init; }

    /// <summary>Deploy, Configure, Restart, Rollback, Prune, Abort or Report.</summary>
    public string Action { get; init => field = value ?? ""; } = "";

    /// <summary>Any name by which the requester finds its result. For Abort: the ID of the operation.</summary>
    public string? Id { get; init; }

    /// <summary>What the list of releases shows.</summary>
    public string? Description { get; init; }

    /// <summary>The limit of each wait, such as for the pods of a process. Defaults to 300.</summary>
    public long? TimeoutSeconds { get; init; }

    /// <summary>For Configure: the names of the variables to change. The others are those of NAME-env.</summary>
    public ImmutableArray<string> Variables { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>For Configure: the app's Secret NAME.config-… with their values. One that it lacks is unset.</summary>
    public string? Secret { get; init; }

    /// <summary>For Configure: the hosts that replace the present ones.</summary>
    public ImmutableArray<string> Hosts { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>For Restart: the processes. Defaults to all.</summary>
    public ImmutableArray<string> Processes { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>For Rollback: the release's number. Defaults to the one before the current.</summary>
    public int? Release { get; init; }

    /// <summary>For Rollback: whether the current config stays. By default it does if the image changes.</summary>
    public bool? KeepConfig { get; init; }

    /// <summary>For Prune: the number of releases to keep.</summary>
    public int? Keep { get; init; }

    /// <summary>For Report: why a deploy has failed before it had an image.</summary>
    public string? Failure { get; init; }
}

/// <summary>The values of <see cref="AppRequest.Action"/>.</summary>
internal static class AppAction
{
    public const string Deploy = "Deploy", Configure = "Configure", Restart = "Restart", Rollback = "Rollback";

    public const string Prune = "Prune", Abort = "Abort", Report = "Report";

    /// <summary>Gives the app a database's new password. Only the controller starts it.</summary>
    public const string Rotate = "Rotate";
}

[JsonSerializable(typeof(App))]
internal sealed partial class AppJson : JsonSerializerContext;
