namespace Membership.AspNetCore.Messaging;

/// <summary>Keeps back the messages that would not reach all instances now, and sends them in order later. Thread-safe.</summary>
internal sealed class HeldMessages(InstanceOutbox outbox)
{
    private readonly Lock _gate = new();
    private readonly Queue<(PendingDelivery Delivery, byte[] Message)> _held = new();
    private volatile bool _isOpen;

    /// <summary>Whether messages may be sent. It becomes true only after the held ones.</summary>
    public bool IsOpen => _isOpen;

    /// <summary>Copies a message, or returns false if it may be sent now.</summary>
    public bool TryHold(PendingDelivery delivery, ReadOnlyMemory<byte> message)
    {
        if (_isOpen) return false;
        lock (_gate)
        {
            if (_isOpen) return false;
            _held.Enqueue((delivery, message.ToArray()));
            return delivery.IsHeld = true;
        }
    }

    /// <summary>Returns whether a message was still held. It is then never sent.</summary>
    public bool TryWithdraw(PendingDelivery delivery)
    {
        lock (_gate)
        {
            (bool wasHeld, delivery.IsHeld) = (delivery.IsHeld, false);
            while (_held.TryPeek(out var oldest) && !oldest.Delivery.IsHeld) _held.Dequeue();
            return wasHeld;
        }
    }

    public void Close() => _isOpen = false;

    public void Open()
    {
        lock (_gate)
        {
            while (_held.TryDequeue(out var next))
            {
                if (next.Delivery.IsHeld) outbox.Add(next.Delivery, next.Message, expectsMore: true);
                next.Delivery.IsHeld = false;
            }
            _isOpen = true;
        }
    }
}
