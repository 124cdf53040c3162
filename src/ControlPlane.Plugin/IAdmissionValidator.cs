namespace ControlPlane.Plugin;

/// <summary>
/// Rejects invalid objects before the server stores them. Implement it in a class with a parameterless constructor,
/// usually the reconciler.
/// </summary>
/// <typeparam name="T">A custom kind that the plug-in reconciles.</typeparam>
public interface IAdmissionValidator<T> where T : class, IResource<T>
{
    /// <summary>
    /// Returns one message per problem, such as <c>spec.size: must not shrink</c>, or none to admit the object. Must
    /// be thread-safe and return within two seconds. It is not called for deletes or for writes to a subresource.
    /// </summary>
    /// <param name="resource">The new object, which has its defaults and matches its schema.</param>
    /// <param name="old">
    /// The stored object, or null for a create. A field that <typeparamref name="T"/> cannot read has the new value.
    /// </param>
    IEnumerable<string> Validate(T resource, T? old);
}
