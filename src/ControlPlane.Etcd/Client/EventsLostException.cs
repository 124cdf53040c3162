namespace ControlPlane.Etcd.Client;

/// <summary>Thrown when watch events are inconsistent with the mirror, which must then be reloaded.</summary>
internal sealed class EventsLostException(string message) : Exception(message);
