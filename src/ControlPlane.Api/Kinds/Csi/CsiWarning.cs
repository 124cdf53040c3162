namespace ControlPlane.Api.Kinds.Csi;

internal static class CsiWarning
{
    public const string Text = "agents do not call CSI drivers, so this object has no effect on pods; use the"
        + " StorageClass \"local\", or a PersistentVolume of type local or hostPath";
}
