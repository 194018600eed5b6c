using System.Buffers;
using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;

namespace Membership.AspNetCore.SignalR;

/// <summary>Invokes a method of a client on any instance, and returns its result.</summary>
/// <remarks>
/// Each other instance answers an invocation with either the result or <see cref="HubMessageKind.NoConnection"/>. The call fails when no
/// instance that could still answer is left in the group.
/// </remarks>
internal sealed class ClientResultExchange(
    InstanceGroup group, HubConnectionTable connections, IHubProtocol[] protocols, HubTelemetry telemetry) : IInvocationBinder
{
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Call> _calls = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Forward> _forwards = new(StringComparer.Ordinal);

    public async Task<T> InvokeAsync<T>(string connectionId, string method, object?[] arguments, CancellationToken cancellationToken)
    {
        // The letter distinguishes the id from the numbers that clients give to their streams.
        var invocation = new InvocationMessage($"m{Guid.NewGuid():N}", method, arguments);
        string id = invocation.InvocationId!;   // Set in the line above.
        var call = new Call(connectionId, typeof(T));
        lock (_gate) (_calls[id], call.Local) = (call, connections.FindUnmuted(connectionId));
        try
        {
            // Nothing waits for a local write, so that the call also ends if the connection closes in the middle of it.
            if (call.Local is { } local) _ = local.WriteAsync(invocation);
            else await SendInvocationAsync(id, connectionId, invocation).WaitAsync(cancellationToken).ConfigureAwait(false);
            var read = await call.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
            var completion = read();
            return completion.Error is { } error ? throw new HubException(error) : (T)completion.Result!;   // T may be nullable.
        }
        catch (OperationCanceledException canceled) when (cancellationToken.IsCancellationRequested)
        {
            if (call.Local is null) _ = NotifyAsync(HubMessageKind.Cancel, id);
            throw new HubException("The invocation was canceled on the server.", canceled);   // SignalR's own managers throw this type.
        }
        catch (GroupSendException failure)
        {
            throw new IOException($"Could not invoke connection '{connectionId}'. {failure.Message}", failure);
        }
        finally
        {
            lock (_gate) _calls.Remove(id);
        }
    }

    /// <summary>Returns the type in which a client's result is expected, or null if none is.</summary>
    public Type? FindReturnType(string id)
    {
        lock (_gate) return _calls.TryGetValue(id, out var call) ? call.Type : _forwards.ContainsKey(id) ? typeof(RawResult) : null;
    }

    /// <summary>Takes a result from a local connection.</summary>
    public void SetResult(string connectionId, CompletionMessage result)
    {
        if (result.InvocationId is not { } id) return;
        Call? call;
        Forward? forward;
        lock (_gate)
        {
            (call, forward) = (_calls.GetValueOrDefault(id), _forwards.GetValueOrDefault(id));
            if ((call?.ConnectionId ?? forward?.Connection.Id) is { } invoked && invoked != connectionId)
                throw new InvalidOperationException($"The invocation '{id}' does not belong to connection '{connectionId}'.");
            _forwards.Remove(id);
        }
        call?.TrySetResult(() => result);
        if (forward is not null) _ = ForwardAsync(id, result, forward.Connection.Protocol);
    }

    public void OnMessage(Member sender, bool isOwn, InstanceMessageReader message)
    {
        var kind = (HubMessageKind)message.Kind;
        if (kind is HubMessageKind.Discarded)
        {
            RuleOut([sender]);
            return;
        }
        string id = message.ReadString();
        if (kind is HubMessageKind.Invoke && !isOwn)
        {
            OnInvocation(sender, id, message);
            return;
        }
        lock (_gate)
        {
            if (kind is HubMessageKind.Cancel) _forwards.Remove(id);
            if (!_calls.TryGetValue(id, out var call)) return;
            if (kind is HubMessageKind.Invoke) call.Candidates = [.. group.Others];
            else if (kind is HubMessageKind.NoConnection) call.Candidates?.Remove(sender);
            else if (kind is HubMessageKind.Result) call.TrySetResult(() => ParseResult(message));   // The caller's thread parses.
            call.FailIfNoCandidateIsLeft();
        }
    }

    /// <summary>Handles a connection that was removed from the table.</summary>
    public void OnDisconnected(BufferedHubConnection connection)
    {
        List<string> orphans;
        lock (_gate)
        {
            foreach (var call in _calls.Values.Where(call => call.Local == connection)) call.Fail("disconnected");
            orphans = RemoveForwards(forward => forward.Connection == connection);
        }
        foreach (string id in orphans) _ = NotifyAsync(HubMessageKind.NoConnection, id);
    }

    public void OnInstancesLeft(IReadOnlyList<Member> left)
    {
        lock (_gate) RemoveForwards(forward => left.Contains(forward.Caller));
        RuleOut(left);
    }

    /// <summary>Fails the remote calls, whose answers may be lost.</summary>
    public void OnAnswersLost()
    {
        lock (_gate)
        {
            foreach (var call in _calls.Values.Where(static call => call.Local is null))
                call.Fail("cannot answer, because this instance has missed messages of the backplane");
        }
    }

    public void AnnounceDiscarded() => _ = NotifyAsync(HubMessageKind.Discarded, "");

    Type IInvocationBinder.GetReturnType(string invocationId) =>
        FindReturnType(invocationId) ?? throw new InvalidOperationException($"The invocation '{invocationId}' has ended.");

    IReadOnlyList<Type> IInvocationBinder.GetParameterTypes(string methodName) => throw new InvalidDataException("Expected a result.");

    Type IInvocationBinder.GetStreamItemType(string streamId) => throw new InvalidDataException("Expected a result.");

    private void OnInvocation(Member caller, string id, InstanceMessageReader message)
    {
        BufferedHubConnection? connection;
        lock (_gate)
        {
            connection = connections.FindUnmuted(message.ReadString());
            if (connection is not null) _forwards[id] = new Forward(connection, caller);
        }
        if (connection is null) _ = NotifyAsync(HubMessageKind.NoConnection, id);
        else connection.Post(message.ReadPayloads(), message.Size);
    }

    private void RuleOut(IReadOnlyList<Member> instances)
    {
        lock (_gate)
        {
            foreach (var call in _calls.Values)
            {
                call.Candidates?.ExceptWith(instances);
                call.FailIfNoCandidateIsLeft();
            }
        }
    }

    private List<string> RemoveForwards(Func<Forward, bool> matches)
    {
        List<string> ids = [.. _forwards.Where(entry => matches(entry.Value)).Select(static entry => entry.Key)];
        foreach (string id in ids) _forwards.Remove(id);
        return ids;
    }

    private CompletionMessage ParseResult(InstanceMessageReader message)
    {
        string name = message.ReadString();
        var bytes = new ReadOnlySequence<byte>(message.ReadBytes());
        return Array.Find(protocols, protocol => protocol.Name == name) is { } protocol
            && protocol.TryParseMessage(ref bytes, this, out var parsed) && parsed is CompletionMessage completion
            ? completion
            : throw new HubException($"The client's result is not valid in the protocol '{name}'.");
    }

    private Task SendInvocationAsync(string id, string connectionId, InvocationMessage invocation)
    {
        using var message = InstanceMessageWriter.Begin((byte)HubMessageKind.Invoke);
        message.WriteString(id);
        message.WriteString(connectionId);
        message.WritePayloads(invocation, protocols);
        return group.SendAsync(message);
    }

    private async Task ForwardAsync(string id, CompletionMessage result, IHubProtocol protocol)
    {
        // If the result is too large, for example, the caller must not wait for ever.
        if (!await NotifyAsync(HubMessageKind.Result, id, message => message.WritePayloads(result, protocol)).ConfigureAwait(false))
            await NotifyAsync(HubMessageKind.NoConnection, id).ConfigureAwait(false);
    }

    private async Task<bool> NotifyAsync(HubMessageKind kind, string id, Action<InstanceMessageWriter>? writeMore = null)
    {
        try
        {
            Task delivery;
            using (var message = InstanceMessageWriter.Begin((byte)kind))
            {
                message.WriteString(id);
                writeMore?.Invoke(message);
                delivery = group.SendAsync(message);
            }
            await delivery.ConfigureAwait(false);
            return true;
        }
        catch (Exception failure)
        {
            telemetry.ReportUnsent(kind, failure);
            return false;
        }
    }

    /// <summary>Another instance's invocation of a local connection.</summary>
    private sealed record Forward(BufferedHubConnection Connection, Member Caller);

    /// <summary>An invocation by this instance. Its task yields the function that reads the result.</summary>
    private sealed class Call(string connectionId, Type type)
        : TaskCompletionSource<Func<CompletionMessage>>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public string ConnectionId => connectionId;

        public Type Type => type;

        public BufferedHubConnection? Local { get; set; }

        /// <summary>The instances that may still answer, or null until the invocation has been ordered.</summary>
        public HashSet<Member>? Candidates { get; set; }

        public void FailIfNoCandidateIsLeft()
        {
            if (Candidates is { Count: 0 }) Fail("does not exist or has disconnected");
        }

        public void Fail(string why)
        {
            // Reading the exception marks it as observed, because the caller may have stopped waiting.
            if (TrySetException(new IOException($"Connection '{connectionId}' {why}."))) _ = Task.Exception;
        }
    }
}
