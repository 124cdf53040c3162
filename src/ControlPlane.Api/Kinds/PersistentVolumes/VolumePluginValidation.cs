using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Kinds.PersistentVolumes;

/// <summary>Validation of the volume sources that need a storage plug-in, in pods and in PersistentVolumes.</summary>
internal static class VolumePluginValidation
{
    public static readonly TypeRule[] All =
    [
        new("core.v1.AWSElasticBlockStoreVolumeSource", disk => disk.Between("partition", 0, 255)),
        new("core.v1.GCEPersistentDiskVolumeSource", disk => disk.Between("partition", 0, 255)),
        new("core.v1.AzureDiskVolumeSource", AzureDisk),
        new("core.v1.CinderVolumeSource", source => source.Child("secretRef")?.Require("name")),
        new("core.v1.CinderPersistentVolumeSource", source => source.Child("secretRef")?.Require("name", "namespace")),
        new("core.v1.CSIVolumeSource", InlineCsi),
        new("core.v1.CSIPersistentVolumeSource", PersistentCsi),
        new("core.v1.FCVolumeSource", FibreChannel),
        new("core.v1.FlockerVolumeSource", Flocker),
        new("core.v1.GitRepoVolumeSource", source => source.Syntax("directory", ValueSyntax.DescendingPath)),
        new("core.v1.GlusterfsPersistentVolumeSource",
            source => source.Syntax("endpointsNamespace", ObjectNames.Dns1123LabelProblem)),
        new("core.v1.ISCSIVolumeSource", Iscsi),
        new("core.v1.ISCSIPersistentVolumeSource", PersistentIscsi),
        new("core.v1.LocalVolumeSource", source => source.RequireSyntax("path", ValueSyntax.PathWithoutBacksteps)),
        new("core.v1.NFSVolumeSource",
            source => source.RequireSyntax("path", path => path[0] == '/' ? null : "must be an absolute path")),
        new("core.v1.QuobyteVolumeSource", source => source.Syntax("registry", HostPorts)),
        new("core.v1.ScaleIOVolumeSource", source => source.Require("volumeName")),
        new("core.v1.ScaleIOPersistentVolumeSource", source => source.Require("volumeName")),
        new("core.v1.StorageOSVolumeSource", source => StorageOs(source, "name")),
        new("core.v1.StorageOSPersistentVolumeSource", source => StorageOs(source, "name", "namespace")),
    ];

    private static void AzureDisk(ObjectCheck disk)
    {
        var prefix = disk.Text("kind") == "Managed" ? "/subscriptions/" : "https://";
        disk.Syntax("diskURI", uri => uri.StartsWith(prefix, StringComparison.Ordinal)
            ? null
            : $"must start with {prefix} for a disk of kind {disk.Text("kind")}");
    }

    private static void InlineCsi(ObjectCheck source)
    {
        source.RequireSyntax("driver", ObjectNames.DriverNameProblem);
        source.Child("nodePublishSecretRef")?.RequireSyntax("name", ObjectNames.Dns1123SubdomainProblem);
    }

    private static void PersistentCsi(ObjectCheck source)
    {
        if (source.Text("driver") != StorageClasses.StorageClass.Local)
        {
            source.RequireSyntax("driver", ObjectNames.DriverNameProblem);
        }

        foreach (var field in (ReadOnlySpan<string>)
            ["controllerPublishSecretRef", "controllerExpandSecretRef", "nodePublishSecretRef", "nodeExpandSecretRef"])
        {
            source.Child(field)?.RequireSyntax("name", ObjectNames.Dns1123SubdomainProblem);
            source.Child(field)?.RequireSyntax("namespace", ObjectNames.Dns1123LabelProblem);
        }
    }

    private static void FibreChannel(ObjectCheck source)
    {
        var hasTargets = source.Count("targetWWNs") > 0;
        if (hasTargets == source.Count("wwids") > 0)
        {
            source.Required("targetWWNs", "must specify either targetWWNs or wwids, but not both");
        }

        if (!hasTargets) return;
        if (!source.Has("lun")) source.Required("lun", "lun is required if targetWWNs is specified");
        source.Between("lun", 0, 255);
    }

    private static void Flocker(ObjectCheck source)
    {
        if (source.CountOf("datasetName", "datasetUUID") != 1)
        {
            source.Required("", "exactly one of datasetName and datasetUUID is required");
        }

        source.Syntax("datasetName", name => name.Contains('/') ? "must not contain '/'" : null);
    }

    private static void Iscsi(ObjectCheck source)
    {
        source.RequireSyntax("iqn", IscsiName);
        source.Syntax("initiatorName", IscsiName);
        source.Between("lun", 0, 255);
        if (source.IsTrue("chapAuthDiscovery") || source.IsTrue("chapAuthSession")) source.Require("secretRef");
    }

    private static void PersistentIscsi(ObjectCheck source)
    {
        Iscsi(source);
        source.Child("secretRef")?.Require("name");
    }

    private static string? IscsiName(string name) => name.Split('.')[0] is "iqn" or "eui" or "naa"
        ? null
        : "must be valid format starting with iqn, eui, or naa";

    private static string? HostPorts(string list) => list.Split(',').All(pair => pair.Contains(':'))
        ? null
        : "must be a host:port pair or multiple pairs separated by commas";

    private static void StorageOs(ObjectCheck source, params ReadOnlySpan<string> secretFields)
    {
        source.RequireSyntax("volumeName", ObjectNames.Dns1123LabelProblem);
        source.Syntax("volumeNamespace", ObjectNames.Dns1123LabelProblem);
        source.Child("secretRef")?.Require(secretFields);
    }
}
