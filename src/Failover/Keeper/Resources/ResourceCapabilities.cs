namespace Membership.Keeper.Resources;

/// <summary>Looks up a resource's capabilities, and states what is done for a resource that lacks one.</summary>
internal static class ResourceCapabilities
{
    /// <summary>Returns the outermost of a resource and its wrappers that has the capability, or null.</summary>
    /// <remarks>A wrapper that implements a capability itself therefore decides whether the call reaches the inner resource.</remarks>
    public static T? Find<T>(this IResource resource) where T : class => resource as T ?? (resource as IResourceWrapper)?.Inner.Find<T>();

    /// <inheritdoc cref="ISchedulesChecks.WaitForNextCheckAsync"/>
    public static Task WaitForNextCheckAsync(
        this IResource resource, TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        resource.Find<ISchedulesChecks>()?.WaitForNextCheckAsync(interval, time, cancellationToken)
        ?? Task.Delay(interval, time, cancellationToken);

    /// <inheritdoc cref="IExplainsFailures.ReadFailureDetailsAsync"/>
    public static Task<string> ReadFailureDetailsAsync(this IResource resource) =>
        resource.Find<IExplainsFailures>()?.ReadFailureDetailsAsync() ?? Task.FromResult("");

    /// <inheritdoc cref="ILimitsStop.StopWithinAsync"/>
    public static Task StopWithinAsync(this IResource resource, TimeSpan timeout, TimeSpan limit) =>
        resource.Find<ILimitsStop>()?.StopWithinAsync(timeout, limit) ?? resource.StopAsync(limit < timeout ? limit : timeout);

    /// <inheritdoc cref="IStopsUnmanaged.StopUnmanagedAsync"/>
    public static Task StopUnmanagedAsync(this IResource resource, TimeSpan timeout) =>
        resource.Find<IStopsUnmanaged>()?.StopUnmanagedAsync(timeout) ?? Unwrap(resource).StopAsync(timeout);

    /// <inheritdoc cref="IAbandonable.AbandonAsync"/>
    public static Task AbandonAsync(this IResource resource) => resource.Find<IAbandonable>()?.AbandonAsync() ?? Task.CompletedTask;

    private static IResource Unwrap(IResource resource) => resource is IResourceWrapper wrapper ? Unwrap(wrapper.Inner) : resource;
}
