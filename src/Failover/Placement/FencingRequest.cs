using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>A client, such as the kernel's lock manager, has lost its peer on a node and waits for proof that the peer is gone.</summary>
/// <param name="Number">Identifies the request within one daemon run.</param>
/// <param name="Node">The peer's node, which is fenced unless there is other proof.</param>
/// <param name="Copy">The instance under which the peer runs. The node need not have one.</param>
public sealed record FencingRequest(ulong Number, NodeId Node, string Copy)
{
    internal static void WriteAll(StateWriter writer, IReadOnlyList<FencingRequest> requests)
    {
        writer.WriteUInt16((ushort)requests.Count);
        foreach (var request in requests)
        {
            writer.WriteUInt64(request.Number);
            writer.WriteNodeId(request.Node);
            writer.WriteString(request.Copy);
        }
    }

    internal static FencingRequest[] ReadAll(ref StateReader reader)
    {
        var requests = new FencingRequest[reader.ReadCount(sizeof(ulong) + sizeof(ushort))];
        for (var i = 0; i < requests.Length; i++) requests[i] = new(reader.ReadUInt64(), reader.ReadNodeId(), reader.ReadString());
        return requests;
    }
}

/// <summary>The evidence that answers a <see cref="FencingRequest"/>.</summary>
public enum FencingProof
{
    /// <summary>A fence device or an operator has confirmed that the node was off since it was last a member.</summary>
    NodeDown,

    /// <summary>The node's keeper has stopped the copy, or has not started it.</summary>
    CopyStopped,
}

/// <summary>A request that has been ordered, with its proof if there is one yet.</summary>
public sealed record FencingRequestStatus(NodeId Requester, FencingRequest Request, FencingProof? Proof);
