namespace ControlPlane.Agent.Volumes;

/// <summary>A volume cannot be mounted now. The container waits, and the pod gets a <c>FailedMount</c> event.</summary>
internal sealed class VolumeMountException(string volume, string cause)
    : Exception($"MountVolume.SetUp failed for volume \"{volume}\" : {cause}");

/// <summary>A claim is not bound yet, or its volume is being mounted. That is normal, and gets no event.</summary>
internal sealed class VolumePendingException(string message) : Exception(message);
