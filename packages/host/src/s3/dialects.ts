import { isAboutAccess, statusOf } from './explain-failure.ts'

/** Servers and their gateways answer so to a request or a header that they do not know, or that they miss. */
const REFUSALS: readonly unknown[] = [400, 403, 404, 405, 411, 412, 422, 501]

/** The forms of one request. Servers share no error code for a wrong form, so only a success tells which form they accept. */
export class Dialects<Form> {
  /** The form of the last success is first. */
  #forms: readonly Form[]

  constructor(forms: readonly Form[]) {
    this.#forms = forms
  }

  /** Tries the forms in turn, while the server refuses them. */
  async send(request: (form: Form) => Promise<void>): Promise<void> {
    const errors: unknown[] = []
    for (const form of this.#forms) {
      try {
        await request(form)
        this.#forms = [form, ...this.#forms.filter(each => each !== form)]
        return
      } catch (error) {
        if (!REFUSALS.includes(statusOf(error)) || isAboutAccess(error)) throw error
        errors.push(error)
      }
    }
    // A missing permission explains more than an unknown form.
    throw errors.find(error => statusOf(error) === 403) ?? errors[0]
  }
}
