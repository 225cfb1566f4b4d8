package shim;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Iterator;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.MetadataRecordSerde;

/** A node's own copy of the metadata log, replayed by Kafka's code as far as the node has applied it. */
final class MetadataLog {
    final Path dir;
    private final AdminPort admin;
    private MetadataImage image = MetadataImage.EMPTY;

    MetadataLog(Path dir, AdminPort admin) {
        this.dir = dir;
        this.admin = admin;
    }

    long committedEnd() throws IOException {
        Path file = dir.resolve("committed-end");
        if (!Files.exists(file) || Files.size(file) < Long.BYTES) {
            return 0;
        }
        return ByteBuffer.wrap(Files.readAllBytes(file)).getLong();
    }

    synchronized MetadataImage image() throws IOException {
        long replayed = image.offset();
        if (committedEnd() <= replayed + 1) {
            return image;
        }
        long applied = admin.sum("tidemark_metadata_applied_offset").map(Double::longValue).orElse(replayed);
        MetadataDelta delta = new MetadataDelta.Builder().setImage(image).build();
        for (Path segment : LogView.segments(dir)) {
            ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(segment));
            Iterator<? extends RecordBatch> batches = MemoryRecords.readableRecords(bytes).batches().iterator();
            while (replayed < applied && batches.hasNext()) { // The node may be writing what follows.
                RecordBatch batch = batches.next();
                if (batch.lastOffset() > replayed) {
                    replay(batch, delta);
                    replayed = batch.lastOffset();
                }
            }
        }
        image = delta.apply(new MetadataProvenance(replayed, 0, 0, true));
        return image;
    }

    private static void replay(RecordBatch batch, MetadataDelta delta) {
        if (batch.isControlBatch()) {
            return;
        }
        for (Record stored : batch) {
            ByteBufferAccessor value = new ByteBufferAccessor(stored.value());
            ApiMessage message = MetadataRecordSerde.INSTANCE.read(value, stored.valueSize()).message();
            if (!message.getClass().getName().endsWith("TransactionRecord")) { // A delta does not know the brackets.
                delta.replay(message);
            }
        }
    }
}
