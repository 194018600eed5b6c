using System.Diagnostics;
using Membership.Checkpoints;
using Membership.Links;
using Membership.Text;

namespace Membership.Requests;

/// <summary>Explains why checkpoints are unavailable, for errors and for the status alike.</summary>
public static class CheckpointSentences
{
    private const string AcceptLoss = "mbr checkpoint accept-loss";

    /// <summary>Returns a clause that follows "because", and a sentence with the way out.</summary>
    public static (string Cause, string Remedy) Describe(CheckpointWait wait, Func<NodeId, string> nameOf)
    {
        var nodes = wait.Nodes.Count == 0 ? "another node" : NameListFormatter.Join([.. wait.Nodes.Select(nameOf)]);
        return wait.Reason switch
        {
            CheckpointWaitReason.ViewChange => ("the membership is changing", "Try again."),
            CheckpointWaitReason.Quorum => ("this node has no quorum", "See mbr status."),
            CheckpointWaitReason.TooManyRequests => ("too many requests are waiting on this node", "Send fewer at once."),
            CheckpointWaitReason.SerialLink => ("the request exceeds the budget of the serial link", "Repair the network, or send less."),
            CheckpointWaitReason.FirstTable =>
                ($"no node that is present has any, and {nodes} may have some", $"Start {nodes}, or begin without them: {AcceptLoss}."),
            CheckpointWaitReason.ReadQuorum =>
                ($"{nodes} may have stored later writes", $"Bring back the state of {nodes}, or give those writes up with {AcceptLoss}."),
            CheckpointWaitReason.WriteQuorum =>
                ($"too few disks can store them without {nodes}", $"Bring back {nodes}, or continue with {AcceptLoss}."),
            CheckpointWaitReason.PeerOff =>
                ($"{nodes} is not known to be off", $"Start {nodes}, or make sure that it is off and run mbr node confirm-down {nodes}."),
            CheckpointWaitReason.Disks =>
                ($"a write to the disk of {nodes} does not complete", "Check df and dmesg there, or stop that daemon."),
            _ => throw new UnreachableException($"unknown reason {wait.Reason}"),
        };
    }
}
