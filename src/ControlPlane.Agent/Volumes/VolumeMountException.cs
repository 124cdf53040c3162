namespace ControlPlane.Agent.Volumes;

/// <summary>A volume cannot be mounted now. The container waits, and the pod gets a <c>FailedMount</c> event.</summary>
internal sealed class VolumeMountException(string volume, string cause)
    : Exception($"MountVolume.SetUp failed for volume \"{volume}\" : {cause}");
