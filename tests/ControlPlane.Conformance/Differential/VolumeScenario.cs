using System.Text.Json.Nodes;

namespace ControlPlane.Conformance.Differential;

/// <summary>A request for both servers.</summary>
/// <param name="Body">YAML. <c>$UID</c> stands for each server's own UID of the claim <paramref name="UidOf"/>.</param>
internal sealed record VolumeWrite(string Method, string Path, string? Body = null, string? UidOf = null)
{
    public override string ToString() => $"{Method} {Path} {Body}";
}

/// <summary>
/// Generates seeded writes to the claims of one namespace, and to volumes and classes that no other scenario's claim
/// can match. It avoids what Kubernetes decides by a race, and the differences that the storage guide lists.
/// </summary>
internal sealed class VolumeScenario(int seed)
{
    public const string Volumes = "/api/v1/persistentvolumes", Classes = "/apis/storage.k8s.io/v1/storageclasses";

    private const string Hold = "example.com/hold", LegacyClass = "volume.beta.kubernetes.io/storage-class";

    private readonly Random _random = new(seed);
    private IReadOnlyDictionary<string, JsonObject> _objects = new Dictionary<string, JsonObject>();

    public string Namespace { get; } = $"s{seed}";

    public List<string> History { get; } = [];

    private string Claims => $"/api/v1/namespaces/{Namespace}/persistentvolumeclaims";

    private string Pods => $"/api/v1/namespaces/{Namespace}/pods";

    private int WaitingCount => Below(Claims).Count(claim => claim.Value.Text("status", "phase") != "Bound");

    /// <param name="objects">The objects of the real server, by path.</param>
    public VolumeWrite Next(IReadOnlyDictionary<string, JsonObject> objects)
    {
        _objects = objects;
        while (true)
        {
            var claim = Pick("a", "a", "b", "c");
            var number = _random.Next(1, 5);

            // Half of the time, choose a claim together with its own volume, which makes rebinding likely.
            var own = _objects.GetValueOrDefault($"{Claims}/{claim}").Text("spec", "volumeName");
            if (own != "" && _random.Next(2) == 0) number = own[^1] - '0';
            var write = _random.Next(11) switch
            {
                0 => ToggleClass(Pick("now", "late")),
                < 5 when _objects.GetValueOrDefault($"{Claims}/{claim}") is { } found => ChangeClaim(claim, found),
                < 5 => CreateClaim(claim, number),
                _ when _objects.ContainsKey($"{Volumes}/{Namespace}-{number}") => ChangeVolume(number, claim),
                _ => CreateVolume(number, claim),
            };
            if (write is not null) return write;
        }
    }

    /// <summary>Returns the writes that remove what delays the namespace's deletion.</summary>
    public IEnumerable<VolumeWrite> Unblock(IReadOnlyDictionary<string, JsonObject> objects)
    {
        _objects = objects;
        var held = Below(Claims).Where(claim => claim.Value.Texts("metadata", "finalizers").Contains(Hold));
        return [.. held.Select(claim => ToggleFinalizer(claim.Key)), .. Below(Pods).Select(pod => DeletePod(pod.Key))];
    }

    private static VolumeWrite DeletePod(string path) => new("DELETE", $"{path}?gracePeriodSeconds=0");

    private IEnumerable<KeyValuePair<string, JsonObject>> Below(string path) =>
        _objects.Where(pair => pair.Key.StartsWith($"{path}/", StringComparison.Ordinal));

    private string Pick(params string[] choices) => choices[_random.Next(choices.Length)];

    private string OneIn(int count, string text) => _random.Next(count) == 0 ? text : "";

    private VolumeWrite? ToggleClass(string name)
    {
        var path = $"{Classes}/{Namespace}-{name}";
        if (_objects.ContainsKey(path)) return WaitingCount > 1 ? null : new("DELETE", path);
        var mode = name == "now" ? "Immediate" : "WaitForFirstConsumer";
        return new("POST", Classes, $"{{metadata: {{name: {Namespace}-{name}}}, provisioner: d.test, "
            + $"allowVolumeExpansion: true, volumeBindingMode: {mode}}}");
    }

    private VolumeWrite CreateClaim(string name, int number)
    {
        var className = $"{Namespace}-{Pick("now", "now", "now", "late")}";
        var (annotation, field) = _random.Next(8) switch
        {
            0 => ("", ""),
            1 => ("", "storageClassName: '', "),
            2 => ($"{LegacyClass}: {className}", ""),
            _ => ("", $"storageClassName: {className}, "),
        };
        var options = OneIn(4, $"volumeName: {Namespace}-{number}, ") + OneIn(6, "selector: {matchLabels: {a: b}}, ")
            + OneIn(8, "volumeAttributesClassName: fast, ") + OneIn(20, "volumeMode: Block, ");
        var modes = _random.Next(10) == 0 ? "ReadOnlyMany" : "ReadWriteOnce";
        return new("POST", Claims, $"{{metadata: {{name: {name}, finalizers: [{OneIn(3, Hold)}], annotations: "
            + $"{{{annotation}}}}}, spec: {{{field}{options}accessModes: [{modes}], "
            + $"resources: {{requests: {{storage: {Pick("1Gi", "1Gi", "2Gi")}}}}}}}}}");
    }

    private VolumeWrite? ChangeClaim(string name, JsonObject claim)
    {
        var path = $"{Claims}/{name}";
        var isBound = claim.Text("status", "phase") == "Bound";
        var isDeleted = claim.Metadata().Has("deletionTimestamp");
        return _random.Next(8) switch
        {
            0 or 1 or 2 when !isDeleted => new("DELETE", path),
            3 when !isDeleted || claim.Texts("metadata", "finalizers").Contains(Hold) => ToggleFinalizer(path),
            4 when _objects.ContainsKey($"{Pods}/{name}") => DeletePod($"{Pods}/{name}"),
            4 when isBound && !isDeleted => new("POST", Pods, $"{{metadata: {{name: {name}}}, spec: {{nodeName: node1, "
                + "terminationGracePeriodSeconds: 1, tolerations: [{operator: Exists}], containers: [{name: c, "
                + $"image: i}}], volumes: [{{name: v, persistentVolumeClaim: {{claimName: {name}}}}}]}}}}"),
            5 when isBound =>
                new("PATCH", path, $"spec: {{resources: {{requests: {{storage: {_random.Next(1, 9)}Gi}}}}}}"),
            6 when !isBound =>
                new("PATCH", path, "metadata: {annotations: {volume.kubernetes.io/selected-node: node1}}"),
            _ => null,
        };
    }

    private VolumeWrite ToggleFinalizer(string path)
    {
        var finalizers = _objects[path].Texts("metadata", "finalizers").ToList();
        if (!finalizers.Remove(Hold)) finalizers.Add(Hold);
        return new("PATCH", path, $"metadata: {{finalizers: [{string.Join(", ", finalizers)}]}}");
    }

    // Sizes are distinct, because Kubernetes breaks ties at random.
    private VolumeWrite? CreateVolume(int number, string claim)
    {
        var name = $"{Namespace}-{number}";
        var isReserved = _random.Next(2) == 0;
        var reference = isReserved ? ReferenceTo(claim, name) : "null";
        if (reference is null || (!isReserved && WaitingCount > 1)) return null;
        var className = $"{Namespace}-{Pick("now", "now", "now", "late")}";
        var (annotation, field) = _random.Next(6) switch
        {
            0 or 1 when isReserved => ("", ""),
            2 => ($"{LegacyClass}: {className}, ", ""),
            _ => ("", $"storageClassName: {className}, "),
        };
        var source = "hostPath: {path: /none}";
        if (_random.Next(3) > 0)
        {
            annotation += OneIn(2, "pv.kubernetes.io/provisioned-by: d.test, ");
            source = $"csi: {{driver: d.test, volumeHandle: {name}}}, " + OneIn(8, "volumeAttributesClassName: fast, ")
                + $"persistentVolumeReclaimPolicy: {Pick("Retain", "Delete")}";
        }

        var modes = isReserved ? "" : OneIn(3, ", ReadOnlyMany");
        return new("POST", Volumes, $"{{metadata: {{name: {name}, labels: {{{OneIn(2, "a: b")}}}, finalizers: "
            + $"[{OneIn(6, Hold)}], annotations: {{{annotation}x: x}}}}, spec: {{{field}{source}, "
            + $"claimRef: {reference}, accessModes: [ReadWriteOnce{modes}], capacity: {{storage: {number}Gi}}}}}}",
            $"{Claims}/{claim}");
    }

    private VolumeWrite? ChangeVolume(int number, string claim)
    {
        var name = $"{Namespace}-{number}";
        var path = $"{Volumes}/{name}";
        var volume = _objects[path];
        if (volume.Metadata().Has("deletionTimestamp"))
        {
            return _random.Next(3) == 0 ? new("PATCH", path, "metadata: {finalizers: []}") : null;
        }

        // A volume without a class stays reserved, or the claims of other scenarios could take it.
        var hasClass = volume.Text("spec", "storageClassName") + volume.Text("metadata", "annotations", LegacyClass);
        var rivalCount = WaitingCount + (volume.Text("status", "phase") == "Bound" ? 1 : 0);
        var isNamed = _objects.GetValueOrDefault($"{Claims}/{claim}").Text("spec", "volumeName") == name;
        return _random.Next(6) switch
        {
            0 => new("DELETE", path),
            1 when volume.At("spec", "csi") is not null =>
                new("PATCH", path, $"spec: {{persistentVolumeReclaimPolicy: {Pick("Retain", "Delete")}}}"),
            2 when hasClass != "" && rivalCount <= 1 => new("PATCH", path, "spec: {claimRef: null}"),
            > 2 when (isNamed || rivalCount <= 1) && volume.Count("spec", "accessModes") == 1
                && ReferenceTo(claim, name) is { } reference =>
                new("PATCH", path, $"spec: {{claimRef: {reference}}}", $"{Claims}/{claim}"),
            _ => null,
        };
    }

    // Returns null if another volume is already waiting for the claim.
    private string? ReferenceTo(string name, string volume)
    {
        var claim = _objects.GetValueOrDefault($"{Claims}/{name}");
        var rivals = Below(Volumes).Select(other => other.Value)
            .Where(other => other.Text("metadata", "name") != volume).ToList();
        if (rivals.Exists(IsWaiting)) return null;
        var wasBoundToIt = claim.Text("spec", "volumeName") == volume && claim.Text("status", "phase") != "Pending";
        var uid = claim is not null && (wasBoundToIt || _random.Next(2) == 0) ? "$UID" : "null";
        if (_random.Next(10) == 0) uid = "former";
        return $"{{apiVersion: v1, kind: PersistentVolumeClaim, namespace: {Namespace}, name: {name}, uid: {uid}}}";

        bool IsWaiting(JsonObject other)
        {
            var owner = other.At("spec", "claimRef");
            if (owner.Text("namespace") != Namespace || owner.Text("name") != name) return false;
            var isOwn = other.Text("metadata", "name") == claim.Text("spec", "volumeName");
            return owner.Text("uid") == "" || (owner.Text("uid") == claim.Text("metadata", "uid") && !isOwn);
        }
    }
}
