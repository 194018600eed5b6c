namespace Membership.Totem;

/// <summary>
/// Computes how many bytes a node may multicast during a token visit. This is the flow control of TOCS'95, counted in bytes (deviation D4).
/// </summary>
internal sealed class FlowControl(int windowBytes, int visitBytes)
{
    private uint _bytesSentLastVisit;
    private uint _backlogAtLastVisit;

    /// <summary>The minimum fair share in bytes, so that a node with a small backlog still makes progress.</summary>
    public const int FairShareBytesMin = 4096;

    /// <summary>
    /// Returns the bytes that this visit may send: the minimum of the per-visit limit, the unused window, and a share proportional to this
    /// node's backlog.
    /// </summary>
    public int GetSendAllowance(uint flowBytes, uint tokenBacklog, int backlog)
    {
        var others = flowBytes - Math.Min(flowBytes, _bytesSentLastVisit);
        var free = Math.Max(0, windowBytes - (long)others);
        var total = TotalBacklog(tokenBacklog, backlog);
        var share = total == 0 ? windowBytes : Math.Max(FairShareBytesMin, (long)windowBytes * backlog / (long)total);
        return (int)Math.Min(Math.Min(visitBytes, free), share);
    }

    /// <summary>Records this visit's bytes and returns the total multicast in the rotation that ends with this visit.</summary>
    public uint UpdateRotationBytes(uint flowBytes, int sent)
    {
        var others = flowBytes - Math.Min(flowBytes, _bytesSentLastVisit);
        _bytesSentLastVisit = (uint)sent;
        return others + _bytesSentLastVisit;
    }

    /// <summary>Returns the total backlog to write into the token, with this node's contribution updated.</summary>
    public uint UpdateTokenBacklog(uint tokenBacklog, int backlog)
    {
        var others = tokenBacklog - Math.Min(tokenBacklog, _backlogAtLastVisit);
        _backlogAtLastVisit = (uint)backlog;
        return (uint)Math.Min(uint.MaxValue, (ulong)others + _backlogAtLastVisit);
    }

    /// <summary>Clears the state for a new ring.</summary>
    public void Reset() => _bytesSentLastVisit = _backlogAtLastVisit = 0;

    private ulong TotalBacklog(uint tokenBacklog, int backlog) =>
        (ulong)(tokenBacklog - Math.Min(tokenBacklog, _backlogAtLastVisit)) + (ulong)backlog;
}
