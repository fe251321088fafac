// Writes and reads with the guide's configuration for Sarama, which replaces the line EXAMPLE.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/Shopify/sarama"
)

func main() {
	topic := os.Args[1]
	start, _ := strconv.Atoi(os.Args[2])
	end, _ := strconv.Atoi(os.Args[3])

	// EXAMPLE

	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		log.Fatalln("could not connect the producer:", err)
	}
	var messages []*sarama.ProducerMessage
	for number := start; number < end; number++ {
		messages = append(messages, &sarama.ProducerMessage{
			Topic: topic,
			Key:   sarama.StringEncoder(fmt.Sprint("key ", number%10)),
			Value: sarama.StringEncoder(fmt.Sprint(number)),
		})
	}
	if err := producer.SendMessages(messages); err != nil {
		log.Fatalln("could not write:", err)
	}
	producer.Close()

	group, err := sarama.NewConsumerGroup(brokers, "billing", config)
	if err != nil {
		log.Fatalln("could not connect the consumer:", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	records := make(chan string)
	handler := &claims{records}
	go func() {
		for ctx.Err() == nil {
			if err := group.Consume(ctx, []string{topic}, handler); err != nil {
				log.Fatalln("could not read:", err)
			}
		}
	}()
	for number := start; number < end; number++ {
		fmt.Println(<-records)
	}
	cancel()
	group.Close()
}

type claims struct{ records chan string }

func (*claims) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*claims) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (c *claims) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		c.records <- string(message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}
