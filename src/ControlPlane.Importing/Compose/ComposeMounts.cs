using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>Converts the volumes, secrets and configs of a Compose service.</summary>
/// <param name="volumeByClaim">Docker's name of the volume behind each claim so far, in all imported files.</param>
/// <param name="isSingle">Whether the service has at most one container.</param>
internal sealed partial class ComposeMounts(ImportedContainer main, SourceField project, ComposeVariables variables,
    ComposeDirectories directories, Dictionary<string, string> volumeByClaim, bool isSingle)
{
    private const string Key = "content";

    private const string WindowsPath = "the mount, because nodes have no Windows paths; use a named volume";

    // A running container's files and variables are not updated, so a change of this hash replaces the pod.
    private const string FilesHash = "controlplane.dev/files-hash";

    // Compose has no size, and a claim needs one.
    private const string ClaimSize = "1Gi";

    // They label for SELinux, or tune Docker Desktop.
    private static readonly string[] InertOptions = ["z", "Z", "cached", "delegated", "consistent"];

    private readonly List<JsonObject> _manifests = [];
    private readonly List<string> _filled = [];

    private string? ProjectName => variables[ComposeImport.ProjectNameVariable];

    /// <summary>Returns the claims, ConfigMaps and Secrets that the mounts and the variables refer to.</summary>
    public List<JsonObject> Read(SourceField service)
    {
        foreach (var volume in service["volumes"].Items) ReadVolume(volume);
        foreach (var other in service["volumes_from"].Items) other.ReportLoss("its mounts; share named volumes");
        foreach (var device in service["devices"].Items) device.ReportLoss("the device; use a device plug-in");
        foreach (var tmpfs in service["tmpfs"].Items)
        {
            MountMemory(tmpfs.Required.Split(':')[0], null);
            if (tmpfs.Required.Contains(':')) tmpfs.Warn("left out: its options");
        }

        KeepDatabaseVolume(service);
        if (service["shm_size"].SizeBytes() is { } size) MountMemory("/dev/shm", size);
        foreach (var secret in service["secrets"].Items) ReadFile(secret, project["secrets"], isSecret: true);
        foreach (var config in service["configs"].Items) ReadFile(config, project["configs"], isSecret: false);
        var filled = string.Join(',', _filled.Distinct());
        if (filled.Length > 0) main.Pod.Annotations[AgentAnnotations.FillVolumes] = filled;
        if (new ComposeSecrets(main, service, variables).Extract() is { } values) _manifests.Add(values);
        var files = string.Concat(_manifests.Where(one => !one.Has("spec")).Select(file => file.ToJsonString()));
        if (files.Length > 0) main.Pod.Annotations[FilesHash] = HashOf(files);
        return _manifests;
    }

    // Compose keeps an image's VOLUME through updates. An import reads no image, but knows the official databases.
    private void KeepDatabaseVolume(SourceField service)
    {
        var image = DatabaseImage().Match(main.Json.Text("image"));
        if (!image.Success || service["volumes_from"].Exists) return;
        var program = main.Json.Texts("command").Concat(main.Json.Texts("args")).FirstOrDefault();
        var isServer = program is null or ['-', ..] or "postgres" or "mysqld" or "mariadbd" or "mongod";
        if (!isServer || main.Json.Items("env").Any(variable => variable.Text("name") == "PGDATA")) return;
        var isBefore18 = int.TryParse(image.Groups["major"].Value, out var major) && major < 18;
        var path = image.Groups["name"].Value switch
        {
            "postgres" => isBefore18 ? "/var/lib/postgresql/data" : "/var/lib/postgresql",
            "mongo" => "/data/db",
            _ => "/var/lib/mysql",
        };
        var targets = main.Json.Items("volumeMounts").Select(mount => $"{mount.Text("mountPath").TrimEnd('/')}/");
        if (targets.Any(target => target.StartsWith($"{path}/") || $"{path}/".StartsWith(target))) return;
        Mount(service["image"], "", path, isReadOnly: false);
        if (isSingle) service["image"].Warn($"its VOLUME {path} is stored in a claim");
    }

    private void ReadVolume(SourceField volume)
    {
        if (variables.IsIncomplete(volume.IsObject ? volume["source"] : volume))
        {
            volume.ReportLoss("the mount, whose path needs a variable that is not set");
        }
        else if (volume.IsObject) ReadLongVolume(volume);
        else if (volume.Required.Split(':') is [[>= 'A' and <= 'z'], ['/' or '\\', ..], ['/', ..], ..])
        {
            volume.ReportLoss(WindowsPath);
        }
        else if (volume.Required.Split(':') is [var source, ['/', ..] target, .. var rest])
        {
            var options = rest.SelectMany(list => list.Split(',')).ToList();
            if (options.Except(["ro", "rw", "nocopy", .. InertOptions]).Any())
            {
                volume.Warn("left out: its options other than ro, rw and nocopy");
            }

            Mount(volume, source, target, options.Contains("ro"), isFilled: !options.Contains("nocopy"));
        }
        else if (volume.Required.Contains(':')) volume.ReportLoss("the mount, whose target is not an absolute path");
        else Mount(volume, "", volume.Required, isReadOnly: false);
    }

    private void ReadLongVolume(SourceField volume)
    {
        var type = volume["type"].Text;
        var source = volume["source"].Text ?? "";
        var target = volume["target"].Required;
        var isReadOnly = type != "tmpfs" && volume["read_only"].Flag == true;
        if (type == "tmpfs") MountMemory(target, volume["tmpfs"]["size"].SizeBytes());
        else if (type is null or "volume")
        {
            var options = volume["volume"];
            Mount(volume, source, target, isReadOnly, options["nocopy"].Flag != true, options["subpath"].Text);
        }
        else if (type == "bind" && source is [_, ':', '/' or '\\', ..]) volume.ReportLoss(WindowsPath);
        else if (type == "bind")
        {
            Mount(volume, source is ['.' or '~', ..] ? source : SlashPath.Combine(".", source), target, isReadOnly);
        }
        else volume.ReportLoss($"the mount, whose type {type} is not converted");
    }

    private void Mount(
        SourceField volume, string source, string target, bool isReadOnly, bool isFilled = true, string? subPath = null)
    {
        if (source is ['.' or '~', ..])
        {
            if (TryMountData(volume, source, target, isReadOnly)) return;
            if (isReadOnly && TryMountConfiguration(volume, source, target, isOverClaim: false)) return;
            MountProjectFile(volume, source, target, isReadOnly);
            return;
        }

        var name = source switch
        {
            "" => AddAnonymousVolume(volume, target),
            ['/', ..] => AddHostPath(volume, source),
            _ => AddNamedVolume(volume, source),
        };
        main.Mount(name, target, isReadOnly, subPath);
        if (isFilled && subPath is null && source is not ['/', ..]) _filled.Add(name);
    }

    // Compose keeps an anonymous volume when it recreates the container, but gives each replica its own.
    private string AddAnonymousVolume(SourceField volume, string target)
    {
        if (isSingle)
        {
            var service = main.Pod.Name;
            var path = target.TrimEnd('/');
            return AddClaim(volume, NameFor($"{service}-{path}"), $"{path} of {ProjectName}_{service}");
        }

        volume.Warn("each replica's data is deleted with its pod, also in an update; to keep it, use a named volume");
        return main.Pod.AddVolume(null, "emptyDir", []);
    }

    // It stays a host path, because a cluster on the importing host has the app's data there.
    private string AddHostPath(SourceField volume, string path)
    {
        if (volume.Mentions("$") && ((string[])["PWD", "HOME"]).Any(name =>
            variables[name]?.TrimEnd('/') is [_, ..] local && $"{path}/".StartsWith($"{local}/")))
        {
            volume.Warn($"mounts {path} of the pod's node, which may be another host than this one; put it in the "
                + "image, or use a named volume");
        }

        return main.Pod.AddVolume(null, "hostPath", Map(("path", path)));
    }

    private bool TryMountData(SourceField volume, string source, string target, bool isReadOnly)
    {
        if (directories.Find(source, target) is not var (claim, subPath)) return false;
        var name = AddClaim(volume, claim, dockerName: claim);
        main.Mount(name, target, isReadOnly, subPath);

        // Unlike a bind mount, it gets the image's owner, which on a host the user would have set with chown.
        if (subPath is null && !isReadOnly) _filled.Add(name);
        var isConfiguration = !isReadOnly && target.Split('/') is [_, "etc" or "docker-entrypoint-initdb.d", ..];
        var hasFiles = isConfiguration && TryMountConfiguration(volume, source, target, isOverClaim: true);
        if (!hasFiles && directories.HasContent(source))
        {
            volume.ReportLoss($"the files that are in {source} now; copy them to the claim {claim}, which replaces it");
        }
        else volume.Warn($"{source} is stored in the claim {claim}");
        return true;
    }

    private void MountProjectFile(SourceField volume, string source, string target, bool isReadOnly)
    {
        var path = SourceFiles.Beside(volume.File, source);
        if (ContentOf(volume, path) is not { } content)
        {
            var effect = isReadOnly ? $"{target} lacks its files" : $"writes to {target} are deleted with the pod";
            volume.ReportLoss(
                $"{source} is not mounted, so {effect}; put its content in the image, or use a named volume");
            return;
        }

        // An empty file, such as acme.json, exists only to be written.
        if (!isReadOnly && (content is [] || content.AsSpan().StartsWith("SQLite format"u8)))
        {
            volume.ReportLoss($"writes to {source}, which becomes read-only; mount its directory instead");
        }

        // A Secret, because the file may be a key, or have a password.
        var name = NameFor($"{main.Pod.Name}-{target}");
        AddFile(name, content, isSecret: true);
        var settings = Map(("secretName", name), ("defaultMode", ModeOf(path, content)));
        main.Mount(main.Pod.AddVolume(null, "secret", settings), target, isReadOnly: true, Key);
    }

    private bool TryMountConfiguration(SourceField volume, string source, string target, bool isOverClaim)
    {
        // The manifests must not get what is outside the project, such as ~/.ssh, or all of it, with its .env.
        var parts = source.Split('/', '\\');
        if (source[0] == '~' || parts.Contains("..") || parts.All(part => part is "" or ".")) return false;
        var directory = SourceFiles.Beside(volume.File, "");
        foreach (var part in parts.Where(part => part is not ("" or ".")))
        {
            directory = LocalPath.Combine(directory, part);
            if (new DirectoryInfo(directory).LinkTarget is not null) return false;
        }

        if (SourceFiles.ReadTextFiles(directory) is not { } files) return false;

        // A Secret, because such a directory often has keys.
        var name = NameFor($"{main.Pod.Name}-{target}");
        var manifest = NewManifest("v1", "Secret", name);
        var settings = Map(("secretName", name));
        foreach (var (index, (path, content)) in files.Index())
        {
            manifest.ObjectOrNew("data")[$"file-{index}"] = Convert.ToBase64String(content);
            CheckResolver(volume, $"{source.TrimEnd('/')}/{path}", content);
            var mode = ModeOf(LocalPath.Combine(directory, path), content);
            settings.Include("items", Map(("key", $"file-{index}"), ("path", path), ("mode", mode)));
        }

        _manifests.Add(manifest);
        var added = main.Pod.AddVolume(null, "secret", settings);
        if (isOverClaim)
        {
            foreach (var path in files.Keys) main.Mount(added, $"{target.TrimEnd('/')}/{path}", isReadOnly: true, path);
        }
        else main.Mount(added, target, isReadOnly: true);
        volume.Warn($"the manifests contain read-only copies of the files in {source}");
        return true;
    }

    private static int? ModeOf(string path, byte[] content)
    {
        var isExecutable = OperatingSystem.IsWindows() ? content is [(byte)'#', (byte)'!', ..]
            : File.GetUnixFileMode(path).HasFlag(UnixFileMode.UserExecute);
        return isExecutable ? 0b111_101_101 : null;
    }

    private void MountMemory(string target, decimal? sizeBytes) => main.Mount(main.Pod.AddVolume(
        null, "emptyDir", Map(("medium", "Memory"), ("sizeLimit", ImportedContainer.Bytes(sizeBytes)))), target);

    // The claim's name must not change between releases, or an app that is imported again would lose its data.
    private string AddNamedVolume(SourceField volume, string id)
    {
        var declared = project["volumes"][id];
        if (declared["driver"].Mentions("\"local\"")) declared["driver"].MarkRead();
        var isExternal = declared["external"].IsObject || declared["external"].Flag == true;
        if (isExternal) declared["external"].Warn($"create the PersistentVolumeClaim {NameOf(declared)}");
        return AddClaim(
            volume, NameOf(declared), GivenNameOf(declared) ?? (isExternal ? id : $"{ProjectName}_{id}"), isExternal);
    }

    private string AddClaim(SourceField volume, string name, string dockerName, bool isExternal = false)
    {
        if (!volumeByClaim.TryAdd(name, dockerName) && volumeByClaim[name] != dockerName)
        {
            throw volume.Error($"the volumes {volumeByClaim[name]} and {dockerName} would share the claim {name}; "
                + "set another name: for one under volumes, or the same name: for both to share it");
        }

        if (!isExternal)
        {
            var claim = NewManifest("v1", "PersistentVolumeClaim", name,
                Map(("accessModes", ListOf("ReadWriteOnce")), ("resources.requests.storage", ClaimSize)));
            claim.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.EnforceSize] = "false";
            _manifests.Add(claim);
        }

        return main.Pod.AddVolume(name, "persistentVolumeClaim", Map(("claimName", name)));
    }

    private void ReadFile(SourceField use, SourceField declarations, bool isSecret)
    {
        var declared = declarations[(use.IsObject ? use["source"] : use).Required];
        var name = NameOf(declared);
        var type = isSecret ? "secret generic" : "configmap";
        var text = declared["environment"].Text is { } variable ? variables[variable] : declared["content"].Value;
        byte[]? content = null;
        if (text is not null) content = Encoding.UTF8.GetBytes(text);
        else if (declared["file"].Text is { } file) content = ContentOf(declared, SourceFiles.Beside(use.File, file));

        if (text is not null) CheckResolver(declared, "its content", content!);
        var isConfidential = isSecret || (content is not null && IsConfidential(declared, content));
        if (isConfidential && !isSecret) name = $"{name}.config";
        if (content is not null) AddFile(name, content, isConfidential);
        else declared.ReportLoss($"its content is not here; run: kubectl create {type} {name} --from-file={Key}=…");
        var volume = isConfidential ? main.Pod.AddVolume(null, "secret", Map(("secretName", name)))
            : main.Pod.AddVolume(null, "configMap", Map(("name", name)));
        var target = (use.IsObject ? use["target"].Text : null) ?? declared.Name;
        main.Mount(volume, SlashPath.Combine(isSecret ? "/run/secrets" : "/", target), isReadOnly: true, Key);
    }

    private bool IsConfidential(SourceField config, byte[] content) => config["environment"].Exists
        || variables.ValuesIn(config["content"]).Any() || content.AsSpan().IndexOf("PRIVATE KEY"u8) >= 0;

    private void AddFile(string name, byte[] content, bool isSecret)
    {
        var isText = !isSecret && Utf8.IsValid(content);
        var manifest = NewManifest("v1", isSecret ? "Secret" : "ConfigMap", name);
        manifest.ObjectOrNew(isText || isSecret ? "data" : "binaryData")[Key] =
            isText ? Encoding.UTF8.GetString(content) : Convert.ToBase64String(content);
        _manifests.Add(manifest);
    }

    private static byte[]? ContentOf(SourceField field, string path)
    {
        var content = SourceFiles.ReadReferenced(path);
        if (content is null) return null;
        field.Warn($"the manifests contain a read-only copy of {path}");
        CheckResolver(field, path, content);
        return content;
    }

    private static void CheckResolver(SourceField field, string file, byte[] content)
    {
        if (!DockerResolver().IsMatch(Encoding.Latin1.GetString(content))) return;
        field.ReportLoss($"Docker's resolver 127.0.0.11, which {file} names; remove that, or use the nameserver of the "
            + "pod's /etc/resolv.conf, with full names such as SERVICE.NAMESPACE.svc.cluster.local");
    }

    [GeneratedRegex(@"^[^#\n]*\b127\.0\.0\.11\b", RegexOptions.Multiline)]
    private static partial Regex DockerResolver();

    [GeneratedRegex(@"^(docker\.io/)?(library/)?(?<name>postgres|mysql|mariadb|mongo)(:(?<major>[0-9]+)|:|@|\z)")]
    private static partial Regex DatabaseImage();

    private static string NameOf(SourceField declared) => NameFor(GivenNameOf(declared) ?? declared.Name);

    private static string? GivenNameOf(SourceField declared) =>
        (declared["external"].IsObject ? declared["external"] : declared)["name"].Text;
}
