namespace Membership.Client;

/// <summary>
/// Work that the cluster runs in one process at a time, as a resource of type <c>consumer</c>. Register it with <c>AddFailoverConsumer</c>.
/// </summary>
/// <example>
/// <code>
/// sealed class Report(Database database) : IFailoverConsumer
/// {
///     public async Task RunAsync(FailoverHold hold, CancellationToken cancellationToken)
///     {
///         while (true)
///         {
///             await database.WriteReportAsync(hold.Number, cancellationToken);
///             await Task.Delay(TimeSpan.FromMinutes(1), cancellationToken);
///         }
///     }
/// }
/// </code>
/// </example>
public interface IFailoverConsumer
{
    /// <summary>
    /// Does the work until canceled, and must then return promptly. Another node starts the resource when this node's lease expires.
    /// </summary>
    /// <remarks>
    /// Returning or throwing before cancellation counts as a failure, and operators see the exception message as the reason. The resource
    /// is restarted, and after repeated failures it moves to another node.
    /// </remarks>
    /// <param name="hold">The resource name and fencing token of this run.</param>
    /// <param name="cancellationToken">
    /// Canceled when the cluster stops or moves the resource, when the host stops, or when the lease expires because the daemon has not
    /// responded.
    /// </param>
    Task RunAsync(FailoverHold hold, CancellationToken cancellationToken);
}
