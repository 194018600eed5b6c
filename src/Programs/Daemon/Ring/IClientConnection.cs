namespace Membership.Daemon.Ring;

/// <summary>A local client whose socket the ring thread polls directly, which saves one thread switch per message.</summary>
internal interface IRingClient
{
    /// <summary>
    /// Called on the ring thread when the socket is readable or the client has disconnected. Must be quick and must not block.
    /// </summary>
    void OnReadable();
}

/// <summary>The connection to a local fast-path client: a real socket, or a scripted fake in concurrency tests.</summary>
internal interface IClientConnection : IDisposable
{
    /// <summary>
    /// Reads the available bytes without blocking. Returns their count, 0 if the client has closed the connection, or null if no data is
    /// available.
    /// </summary>
    int? Receive(Span<byte> buffer);

    /// <summary>Sends as many bytes as fit into the send buffer, without blocking, and returns their count.</summary>
    /// <exception cref="IOException">The client has disconnected.</exception>
    int Send(ReadOnlySpan<byte> bytes);

    /// <summary>Sends all bytes, waiting for buffer space when necessary.</summary>
    /// <exception cref="IOException">The client has disconnected.</exception>
    Task SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellationToken);

    /// <summary>Registers a one-shot callback for when the connection becomes readable. Thread-safe.</summary>
    void NotifyWhenReadable(IRingClient client);
}
