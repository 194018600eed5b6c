namespace Membership.Client;

/// <summary>Registers this program under the name of a service, and finds the live instances of services.</summary>
/// <remarks>An instance is registered for as long as its client would keep a lock, so it vanishes at once when its process exits.</remarks>
/// <example>
/// <code>
/// await using var registration = await client.Services.RegisterAsync("billing", "10.0.0.7:8080");
/// await foreach (var service in client.Services.WatchAsync("billing"))
///     Console.WriteLine(string.Join(", ", service.Instances.Select(instance => instance.Value)));
/// </code>
/// </example>
public interface IServiceClient
{
    /// <summary>Registers an instance, and returns when it is listed. After a loss, the client registers it again by itself.</summary>
    /// <param name="service">The name of the service: 1 to 120 bytes of UTF-8, without <c>/</c> or control characters.</param>
    /// <param name="value">What others need to know about the instance, such as its address: 1 to 200 bytes of UTF-8.</param>
    /// <param name="instanceId">
    /// The instance's id, with the same limits as the name. The call waits while another program has it. The default is a new, unique id.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait. It has no effect on the registration afterwards.</param>
    /// <exception cref="MembershipException">The daemon is unreachable, rejects the request or fails repeatedly.</exception>
    Task<IServiceRegistration> RegisterAsync(
        string service, string value, string? instanceId = null, CancellationToken cancellationToken = default);

    /// <summary>Gets the live instances of a service. A service without any is no error.</summary>
    Task<ServiceSnapshot> GetAsync(string service, CancellationToken cancellationToken = default);

    /// <summary>Gets all services that have live instances, sorted by name.</summary>
    Task<IReadOnlyList<ServiceSnapshot>> GetAllAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Streams the instances of a service: now, after changes, and when the connection is lost or restored. Changes in quick succession are
    /// combined.
    /// </summary>
    IAsyncEnumerable<ServiceSnapshot> WatchAsync(string service, CancellationToken cancellationToken = default);
}

/// <summary>An instance that this program has registered. Disposing it removes the instance.</summary>
public interface IServiceRegistration : IAsyncDisposable
{
    /// <summary>The instance's id.</summary>
    string InstanceId { get; }

    /// <summary>Whether the instance is registered at this instant. False after a loss, until it has been registered again.</summary>
    bool IsRegistered { get; }

    /// <summary>Completes when the registration or its client is disposed. Fails if the instance cannot be registered again.</summary>
    Task Completion { get; }

    /// <summary>Replaces the instance's value, without waiting for the cluster.</summary>
    void Update(string value);
}
