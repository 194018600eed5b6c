using Grpc.Core;
using Membership.Corosync.Cluster;
using Membership.Corosync.Hosting;
using Membership.Corosync.Ipc;
using Membership.V1;

namespace Membership.Corosync.Cfg;

/// <summary>Puts both ways of stopping the daemon to the vote: <c>corosync_cfg_try_shutdown</c> and <c>mbr node stop</c>.</summary>
internal sealed class DaemonStop(DaemonServices daemon, ShutdownVote vote)
{
    /// <summary>corosync's default for <c>cfg.shutdown_timeout</c>.</summary>
    private static readonly TimeSpan ClientVoteTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Shorter than the time for which the daemon waits, so that the operator learns which client is silent.</summary>
    private static readonly TimeSpan DaemonVoteTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The number of Leave calls in progress. The clients have already voted on these.</summary>
    private int _pendingLeaves;

    public ShutdownVote Vote => vote;

    /// <summary>True if the daemon is stopping at a client's request, so that its loss is no failure.</summary>
    public bool IsRequested { get; private set; }

    /// <summary>Passes the daemon's questions to the clients, until the daemon is lost.</summary>
    public async Task AnswerQuestionsAsync()
    {
        using var call = daemon.Nodes.GuardStop();
        while (await call.ResponseStream.MoveNext(CancellationToken.None))
        {
            var question = call.ResponseStream.Current.Question;
            if (question == 0) continue;
            var objection = _pendingLeaves > 0 ? null : await vote.HoldAsync(null, ShutdownMode.Request, DaemonVoteTimeout);
            await call.RequestStream.WriteAsync(new GuardStopRequest { Question = question, Objection = objection ?? "" });
        }
    }

    public async Task<CsError> RequestAsync(ShutdownVoter requester, ShutdownMode mode)
    {
        var isForced = mode is ShutdownMode.Regardless or ShutdownMode.Immediate;
        if (mode != ShutdownMode.Immediate)
        {
            if (vote.IsOpen) return CsError.Exist;
            if (await vote.HoldAsync(requester, mode, ClientVoteTimeout) is { } objection && !isForced) return Refuse(requester, objection);
        }

        _pendingLeaves++;
        try
        {
            await daemon.Admin.LeaveAsync(new LeaveRequest { Force = isForced });
            BridgeLog.Write($"membershipd is stopping at the request of {requester.Name}");
            IsRequested = true;
            return CsError.Ok;
        }
        catch (RpcException refusal) when (refusal.StatusCode == StatusCode.FailedPrecondition)
        {
            return Refuse(requester, refusal.Status.Detail);
        }
        finally
        {
            _pendingLeaves--;
        }
    }

    private static CsError Refuse(ShutdownVoter requester, string objection)
    {
        BridgeLog.Write($"denied the shutdown request of {requester.Name}: {objection}");
        return CsError.Busy;
    }
}
