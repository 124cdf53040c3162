namespace ControlPlane.Plugin;

/// <summary>
/// Fills in fields of an object before the server validates and stores it. Implement it in a class with a
/// parameterless constructor, usually the reconciler.
/// </summary>
/// <typeparam name="T">A custom kind that the plug-in reconciles.</typeparam>
public interface IAdmissionDefaulter<T> where T : class, IResource<T>
{
    /// <summary>
    /// Returns the object with its defaults. Must be idempotent and thread-safe, and return within two seconds.
    /// Fields that <typeparamref name="T"/> does not model are preserved, except inside a list that is changed.
    /// </summary>
    T Default(T resource);
}
