using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using ControlPlane.Api.Documents;
using ControlPlane.Importing.Pods;
using ControlPlane.Importing.Sources;
using static ControlPlane.Importing.Pods.ManifestParts;

namespace ControlPlane.Importing.Compose;

/// <summary>Converts the volumes, secrets and configs of a Compose service.</summary>
internal sealed class ComposeMounts(ImportedContainer main, SourceField project, ComposeVariables variables)
{
    private const string Key = "content";

    // Compose has no size, and a claim needs one.
    private const string ClaimSize = "1Gi";

    private readonly List<JsonObject> _manifests = [];

    /// <summary>Returns the claims, ConfigMaps and Secrets that the mounts refer to.</summary>
    public List<JsonObject> Read(SourceField service)
    {
        foreach (var volume in service["volumes"].Items) ReadVolume(volume);
        foreach (var tmpfs in service["tmpfs"].Items)
        {
            MountMemory(tmpfs.Required.Split(':')[0], null);
            if (tmpfs.Required.Contains(':')) tmpfs.Warn("left out: its options");
        }

        if (service["shm_size"].SizeBytes() is { } size) MountMemory("/dev/shm", size);
        foreach (var secret in service["secrets"].Items) ReadFile(secret, project["secrets"], isSecret: true);
        foreach (var config in service["configs"].Items) ReadFile(config, project["configs"], isSecret: false);
        return _manifests;
    }

    private void ReadVolume(SourceField volume)
    {
        if (variables.IsIncomplete(volume.IsObject ? volume["source"] : volume))
        {
            volume.LeaveOut("its path needs a variable that is not set");
        }
        else if (volume.IsObject) ReadLongVolume(volume);
        else if (volume.Required.Split(':') is [[>= 'A' and <= 'z'], ['/' or '\\', ..], ['/', ..], ..])
        {
            volume.LeaveOut("nodes have no Windows paths");
        }
        else if (volume.Required.Split(':') is [var source, ['/', ..] target, .. var rest])
        {
            var options = rest.SelectMany(list => list.Split(',')).ToList();
            if (options.Except(["ro", "rw"]).Any()) volume.Warn("left out: its options other than ro and rw");
            Mount(volume, source, target, options.Contains("ro"));
        }
        else if (volume.Required.Contains(':')) volume.LeaveOut("its target is not an absolute path");
        else Mount(volume, "", volume.Required, isReadOnly: false);
    }

    private void ReadLongVolume(SourceField volume)
    {
        var (type, source, target) = (volume["type"].Text, volume["source"].Text ?? "", volume["target"].Required);
        var isReadOnly = type != "tmpfs" && volume["read_only"].Flag == true;
        if (type == "tmpfs") MountMemory(target, volume["tmpfs"]["size"].SizeBytes());
        else if (type is null or "volume") Mount(volume, source, target, isReadOnly, volume["volume"]["subpath"].Text);
        else if (type == "bind") Mount(volume, Path.Combine(".", source), target, isReadOnly);
        else volume.LeaveOut($"the type {type} is not converted");
    }

    private void Mount(SourceField volume, string source, string target, bool isReadOnly, string? subPath = null)
    {
        if (source is ['.' or '~', ..])
        {
            MountProjectPath(volume, SourceFiles.Beside(volume.File, source), target);
            return;
        }

        var name = source switch
        {
            "" => main.Pod.AddVolume(null, "emptyDir", []),
            ['/', ..] => main.Pod.AddVolume(null, "hostPath", Map(("path", source))),
            _ => main.Pod.AddVolume(source, "persistentVolumeClaim", Map(("claimName", AddClaim(source)))),
        };
        main.Mount(name, target, isReadOnly, subPath);
    }

    private void MountProjectPath(SourceField volume, string path, string target)
    {
        if (ContentOf(volume, path) is not { } content)
        {
            volume.LeaveOut("nodes cannot mount a path of the project; put it in the image, or use a named volume");
            return;
        }

        var name = NameFor($"{main.Pod.Name}-{target}");
        AddFile(name, content, isSecret: false);
        var isExecutable = File.GetUnixFileMode(path).HasFlag(UnixFileMode.UserExecute);
        var settings = Map(("name", name), ("defaultMode", isExecutable ? 0b111_101_101 : null));
        main.Mount(main.Pod.AddVolume(null, "configMap", settings), target, isReadOnly: true, Key);
    }

    private void MountMemory(string target, decimal? sizeBytes) => main.Mount(main.Pod.AddVolume(
        null, "emptyDir", Map(("medium", "Memory"), ("sizeLimit", ImportedContainer.Bytes(sizeBytes)))), target);

    private string AddClaim(string id)
    {
        var declared = project["volumes"][id];
        var name = NameOf(declared);
        if (declared["external"].IsObject || declared["external"].Flag == true)
        {
            declared["external"].Warn($"create the PersistentVolumeClaim {name}");
            return name;
        }

        _manifests.Add(NewManifest("v1", "PersistentVolumeClaim", name,
            Map(("accessModes", ListOf("ReadWriteOnce")), ("resources.requests.storage", ClaimSize))));
        return name;
    }

    private void ReadFile(SourceField use, SourceField declarations, bool isSecret)
    {
        var declared = declarations[(use.IsObject ? use["source"] : use).Required];
        var (name, type) = (NameOf(declared), isSecret ? "secret generic" : "configmap");
        var text = declared["environment"].Text is { } variable ? variables[variable] : declared["content"].Value;
        var content = text is not null ? Encoding.UTF8.GetBytes(text)
            : declared["file"].Text is { } file ? ContentOf(declared, SourceFiles.Beside(use.File, file)) : null;
        if (content is not null) AddFile(name, content, isSecret);
        else declared.Warn($"left out: its content is not here; run: kubectl create {type} {name} --from-file={Key}=…");
        var volume = isSecret ? main.Pod.AddVolume(null, "secret", Map(("secretName", name)))
            : main.Pod.AddVolume(null, "configMap", Map(("name", name)));
        var target = (use.IsObject ? use["target"].Text : null) ?? declared.Name;
        main.Mount(volume, Path.Combine(isSecret ? "/run/secrets" : "/", target), isReadOnly: true, Key);
    }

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
        if (content is not null) field.Warn($"the manifests contain a read-only copy of {path}");
        return content;
    }

    private static string NameOf(SourceField declared) =>
        NameFor((declared["external"].IsObject ? declared["external"] : declared)["name"].Text ?? declared.Name);
}
