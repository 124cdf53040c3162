namespace ControlPlane.Api.Views;

/// <summary>The progress of an operation with several steps, which its object's status stores. Immutable.</summary>
internal interface IOperation
{
    string? WaitingFor { get; }

    DateTimeOffset? WaitingSince { get; }

    IOperation WithNote(string note);

    /// <param name="reason">Null once it has made progress.</param>
    IOperation WithWait(string? reason, DateTimeOffset? since);
}
