// Names that the clients' files and the scenario share.
export const EXISTS = 'TOPIC_ALREADY_EXISTS'
export const UNKNOWN = 'UNKNOWN_TOPIC_OR_PARTITION'
// The time limit of every operation, in milliseconds.
export const PATIENCE = 90_000

// Records that a member has received, but the scenario hasn't polled yet.
export class Inbox {
  #records = []
  #wake = () => {}
  #error

  put(record) {
    this.#records.push(record)
    this.#wake()
  }

  fail(error) {
    this.#error = error
    this.#wake()
  }

  // Returns up to count records, or fewer after the time limit.
  async take(count, ms) {
    const end = Date.now() + ms
    while (this.#records.length < count && !this.#error && Date.now() < end) {
      await new Promise(resolve => {
        const timer = setTimeout(resolve, end - Date.now())
        this.#wake = () => {
          clearTimeout(timer)
          resolve()
        }
      })
    }
    if (this.#error) throw this.#error
    return this.#records.splice(0, count)
  }
}
