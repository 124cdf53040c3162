using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Schedulers;

/// <summary>Converts a task's sandbox directory, the files that are fetched into it, and its volumes.</summary>
internal static class TaskSandbox
{
    private const string Root = "/mnt/mesos/sandbox", Volume = "sandbox";
    private const string FetcherImage = "curlimages/curl:8.10.1";

    // The URL and the file name are arguments, and never part of the script.
    private const string Download = "curl -gfsSL --create-dirs -o \"./$2\" --url \"$1\"";

    private static readonly string[] TarEndings = [".tar", ".tgz", ".tar.gz", ".tbz2", ".tar.bz2", ".txz", ".tar.xz"];

    /// <param name="isDocker">Docker tasks keep their image's working directory.</param>
    public static void MountSandbox(this ImportedContainer container, bool isDocker)
    {
        container.Mount(container.Pod.AddVolume(Volume, "emptyDir", []), Root);
        container.SetVariable("MESOS_SANDBOX", Root);
        if (!isDocker) container.Json.Default("workingDir", Root);
    }

    /// <summary>Adds the downloads, and the sandbox if the task uses it. Call it after adding the volumes.</summary>
    public static void ReadSandbox(this ImportedContainer container, SourceField task, bool isDocker)
    {
        List<SourceField> files = [.. task["fetch"].Items, .. task["uris"].Items, .. task["artifacts"].Items];
        foreach (var file in files) AddDownload(container, file);
        if (files.Count > 0 || task.Mentions("MESOS_SANDBOX")
            || container.Json.Items("volumeMounts").Any(mount => mount.Text("mountPath").StartsWith(Root + "/")))
        {
            container.MountSandbox(isDocker);
        }
    }

    /// <summary>Resolves a mount path, which may be relative to the sandbox.</summary>
    public static string PathOf(SourceField path) => SlashPath.Combine(Root, path.Required);

    /// <summary>Converts volumes that have a <c>containerPath</c> and a source.</summary>
    public static void ReadVolumes(this ImportedContainer container, SourceField volumes, SourceField secrets)
    {
        // A relative host path is in the sandbox, where it can refer to a persistent volume.
        var mounted = new Dictionary<string, string>();
        foreach (var volume in volumes.Items.OrderBy(volume => volume["hostPath"].Exists))
        {
            var path = PathOf(volume["containerPath"].Or(volume["container_path"]));
            var host = HostPathOf(volume);
            var isReadOnly = volume["mode"].OneOf("RO", "RW") == "RO";
            if (host.Text is null or ['/', ..])
            {
                mounted[path] = AddVolume(container.Pod, $"{SlashPath.NameOf(path)}-{volume.Name}", volume, secrets);
                container.Mount(mounted[path], path, isReadOnly, volume["secret"].Exists ? "value" : null);
            }
            else if (mounted.TryGetValue(PathOf(host), out var shared)) container.Mount(shared, path, isReadOnly);
            else container.Mount(container.Pod.AddVolume(Volume, "emptyDir", []), path, isReadOnly, host.Text);
        }
    }

    /// <summary>Converts a volume's source, and returns the volume's name.</summary>
    public static string AddVolume(ImportedPod pod, string id, SourceField volume, SourceField secrets)
    {
        if (HostPathOf(volume).Text is { } host) return pod.AddVolume(id, "hostPath", Map(("path", host)));
        if (volume["secret"].Exists)
        {
            return pod.AddVolume(id, "secret", Map(("secretName", TaskFields.SecretFor(volume["secret"], secrets))));
        }

        if (volume["external"]["name"].Text is { } external)
        {
            volume["external"].Warn($"create the PersistentVolumeClaim {NameFor(external)} for this volume");
            return pod.AddVolume(id, "persistentVolumeClaim", Map(("claimName", NameFor(external))));
        }

        if (!volume["persistent"].Exists) return pod.AddVolume(id, "emptyDir", []);
        var size = ImportedContainer.Bytes(volume["persistent"]["size"].Number * ImportedContainer.Mebibyte);
        pod.Claims.Add(Map(("metadata.name", NameFor(id)), ("spec.accessModes", ListOf("ReadWriteOnce")),
            ("spec.resources.requests.storage", size)));
        return NameFor(id);
    }

    private static SourceField HostPathOf(SourceField volume) =>
        volume["hostPath"].Or(volume["host_path"]).Or(volume["host"]);

    private static void AddDownload(ImportedContainer container, SourceField file)
    {
        var address = (file.IsObject ? file["uri"] : file).Required;
        if (!Uri.TryCreate(address, UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https" or "ftp"))
        {
            file.LeaveOut("only http, https and ftp are fetched; use a volume, or imagePullSecrets for credentials");
            return;
        }

        TaskFields.WarnOfMesosNames(file);
        var options = file.IsObject ? file : null;
        var name = options?["destPath"].Or(options["outputFile"]).Text ?? url.Segments[^1].Trim('/');
        var unpack = UnpackCommandOf(name);
        string? then = null;
        if (options?["executable"].Flag == true) then = "chmod +x";
        else if (unpack is not null && options?["extract"].Flag != false) then = unpack;

        var fetcher = container.Pod.AddContainer(
            $"fetch-{container.Pod.Spec.Count("initContainers")}", container.HasImage ? FetcherImage : null, true);
        fetcher.Json["command"] =
            Words("/bin/sh", "-c", then is null ? Download : $"{Download} && {then} \"./$2\"", "fetch", address, name);
        fetcher.MountSandbox(isDocker: false);
    }

    private static string? UnpackCommandOf(string fileName)
    {
        if (TarEndings.Any(fileName.EndsWith)) return "tar xf";
        if (fileName.EndsWith(".zip")) return "unzip -oq";
        return fileName.EndsWith(".gz") ? "gunzip -f" : null;
    }
}
